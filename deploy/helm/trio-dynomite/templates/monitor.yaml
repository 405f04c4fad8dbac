{{- if (.Values.serviceMonitor).enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "labels" . | nindent 4 }}
    {{- with .Values.serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  # The service of the nodes also lists those that are not ready.
  selector:
    matchLabels: {{- include "labels" . | nindent 6 }}
      app.kubernetes.io/component: nodes
  endpoints:
    - port: admin
      path: /metrics
      interval: {{ .Values.serviceMonitor.interval | default "15s" }}
      authorization:
        credentials:
          name: {{ include "secret" . }}
          key: viewer
      # The alert rules need one job for each cluster, with this prefix. The dashboard shows `instance`.
      relabelings:
        - targetLabel: job
          replacement: trio-dynomite/{{ .Release.Namespace }}/{{ .Release.Name }}
        - targetLabel: instance
          sourceLabels: [__meta_kubernetes_pod_name]
{{- end }}
