{{- /*
Kubernetes would start and stop pods without regard to their keys. So the ring gets a plan first, and pods that go
hand their slots over. If that fails, the upgrade fails, and no pod stops.
*/ -}}
{{- $before := list }}
{{- $racks := include "running" . | fromJson }}
{{- range $rack, $replicas := $racks }}
{{- range until (int $replicas) }}
{{- $before = append $before (printf "%s-%d" $rack .) }}
{{- end }}
{{- end }}
{{- $leaving := $before }}
{{- $joining := list }}
{{- range $rack := until (int .Values.racks) }}
{{- range until (int $.Values.nodesPerRack) }}
{{- $pod := printf "%s-rack%d-%d" $.Release.Name (add1 $rack) . }}
{{- $leaving = without $leaving $pod }}
{{- if not (has $pod $before) }}
{{- $joining = append $joining $pod }}
{{- end }}
{{- end }}
{{- end }}
{{- $jobs := dict }}
{{- $at := include "at" . }}
{{- if and $before (or $leaving $joining) }}
{{- $steps := list (printf "trio-dynomite rebalance --adopt --no-wait %s" $at) }}
{{- if $leaving }}
{{- $flags := ternary "--ignore-unknown --whole-racks" "--ignore-unknown" (gt (len $racks) (int .Values.racks)) }}
{{- $steps = append $steps (printf "trio-dynomite remove %s %s %s" (join " " $leaving) $flags $at) }}
{{- end }}
{{- $_ := set $jobs "pre" (join " && " $steps) }}
{{- if $joining }}
{{- /* A pod that was removed once finds that on its volume, and does not join by itself. */}}
{{- $add := printf "trio-dynomite rebalance --add %s --no-wait %s" (join " --add " $joining) $at }}
{{- $_ := set $jobs "post" (printf "until %s; do sleep 5; done" $add) }}
{{- end }}
{{- end }}
{{- range $when, $command := $jobs }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $.Release.Name }}-{{ $when }}-resize
  labels: {{- include "labels" $ | nindent 4 }}
  annotations:
    helm.sh/hook: {{ $when }}-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 3
  {{- include "jobPod" (list $ "resize" $command) }}
{{- end }}
