{{- /*
Pods cannot write beside their configuration, so they never create a cluster: empty volumes may be the wrong ones.
This Job does, if every pod answers and is empty. As a hook, it would run only after `helm install --wait` has seen
the pods ready, which they are not without it. A cache has no data to miss, and creates itself.
*/ -}}
{{- $storage := (.Values.settings).storage | default dict }}
{{- $redis := (.Values.settings).redis | default dict }}
{{- $engine := toString $storage.engine }}
{{- $isInMemory := and (eq $engine "memory") (not $storage.snapshot_every) }}
{{- $hasNoFile := and (eq (toString $redis.append_only) "no") (not $redis.address) }}
{{- $isRedisCache := and (eq $engine "redis") (or $hasNoFile (eq (toString $redis.stamps) "false")) }}
{{- if and .Release.IsInstall .Values.createCluster (not (or $isInMemory $isRedisCache (eq $engine "memcached"))) }}
{{- $nodes := mul .Values.racks .Values.nodesPerRack }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-create
  labels: {{- include "labels" . | nindent 4 }}
spec:
  backoffLimit: 5
  {{- include "jobPod" (list . "create" (printf "trio-dynomite create --nodes %d --timeout 3600 %s" $nodes (include "at" .))) }}
{{- end }}
