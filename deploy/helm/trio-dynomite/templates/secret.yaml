{{- if not .Values.existingSecret }}
{{- $old := (lookup "v1" "Secret" .Release.Namespace .Release.Name).data | default dict }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "labels" . | nindent 4 }}
data:
  password: {{ $old.password | default (randAlphaNum 32 | b64enc) }}
  token: {{ $old.token | default (randAlphaNum 32 | b64enc) }}
  peers: {{ $old.peers | default (randAlphaNum 43 | b64enc) }}
  {{- if (.Values.serviceMonitor).enabled }}
  viewer: {{ $old.viewer | default (randAlphaNum 32 | b64enc) }}
  {{- end }}
{{- end }}
