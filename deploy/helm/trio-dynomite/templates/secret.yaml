{{- /* A pod reads the secret again when its container restarts, so an upgrade removes nothing that one may need. */ -}}
{{- $found := lookup "v1" "Secret" .Release.Namespace .Release.Name }}
{{- $old := $found.data | default dict }}
{{- $release := dig "metadata" "annotations" "meta.helm.sh/release-name" "" $found }}
{{- $isOurs := and (eq $release .Release.Name) (include "isOurs" (list . $found)) }}
{{- if or (not .Values.existingSecret) (and $isOurs (has .Release.Name (include "inUse" . | fromJson).secrets)) }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "labels" . | nindent 4 }}
data:
  password: {{ $old.password | default (randAlphaNum 32 | b64enc) }}
  token: {{ $old.token | default (randAlphaNum 32 | b64enc) }}
  peers: {{ $old.peers | default (randAlphaNum 43 | b64enc) }}
  {{- if or (.Values.serviceMonitor).enabled $old.viewer }}
  viewer: {{ $old.viewer | default (randAlphaNum 32 | b64enc) }}
  {{- end }}
{{- end }}
