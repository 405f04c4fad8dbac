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
{{- $hasTls := include "requiresTls" . }}
{{- $scheme := $hasTls | empty | ternary "" "https://" }}
{{- $at := printf "--at %s%s-rack1-0.%s:22222" $scheme .Release.Name (include "domain" .) }}
{{- if and $hasTls .Values.tlsSecret }}
{{- $at = printf "%s --ca /certs/ca.crt --cert /certs/tls.pem" $at }}
{{- end }}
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
  # Without the labels of the nodes, or services would send clients here.
  template:
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        seccompProfile:
          type: RuntimeDefault
      {{- with $.Values.image.pullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with $.Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with $.Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: resize
          image: {{ $.Values.image.repository }}:{{ $.Values.image.tag | default $.Chart.AppVersion }}
          imagePullPolicy: {{ $.Values.image.pullPolicy }}
          command: [sh, -c, {{ quote $command }}]
          env:
            - name: TRIO_DYNOMITE_ADMIN_TOKEN
              valueFrom:
                secretKeyRef:
                  name: {{ include "secret" $ }}
                  key: token
            {{- if and $hasTls (not $.Values.tlsSecret) }}
            - name: TRIO_DYNOMITE__PEERS__SECRET # the nodes' CA follows from it
              valueFrom:
                secretKeyRef:
                  name: {{ include "secret" $ }}
                  key: peers
            {{- end }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          resources:
            requests: { cpu: 100m, memory: 128Mi }
            limits: { memory: 256Mi }
      {{- if and $hasTls $.Values.tlsSecret }}
          volumeMounts:
            - { name: certs, mountPath: /certs }
      volumes:
        - name: certs
          secret:
            secretName: {{ $.Values.tlsSecret }}
            items: # --cert finds the key of NAME.pem in NAME.key
              - { key: ca.crt, path: ca.crt }
              - { key: tls.crt, path: tls.pem }
              - { key: tls.key, path: tls.key }
      {{- end }}
{{- end }}
