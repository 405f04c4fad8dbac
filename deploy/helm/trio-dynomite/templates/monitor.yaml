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
      {{- if include "requiresTls" . }}
      scheme: https
      tlsConfig:
        {{- with .Values.serviceMonitor.caSecret | default .Values.tlsSecret }}
        ca:
          secret: { name: {{ . }}, key: ca.crt }
        # Prometheus connects to the addresses of pods, which no certificate has.
        serverName: {{ $.Values.tlsSecret | empty | ternary "" "any." }}{{ include "domain" $ }}
        {{- else }}
        insecureSkipVerify: true # only the nodes can compute their CA
        {{- end }}
        {{- if eq (toString ((.Values.settings).tls).client_certificates) "required" }}
        cert:
          secret: { name: {{ .Values.tlsSecret }}, key: tls.crt }
        keySecret: { name: {{ .Values.tlsSecret }}, key: tls.key }
        {{- end }}
      {{- end }}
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
