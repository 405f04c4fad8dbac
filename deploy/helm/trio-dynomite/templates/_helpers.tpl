{{- define "labels" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- /* Where the nodes find each other: a name for each, also before it is ready. */ -}}
{{- define "domain" -}}
{{ .Release.Name }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "secret" -}}
{{ .Values.existingSecret | default .Release.Name }}
{{- end }}

{{- /* The lines of one section of `settings`. */ -}}
{{- define "section" -}}
{{- range $key, $value := . }}
    {{ $key }} = {{ $value | toJson }}
{{- end }}
{{- end }}
