{{- /* The last slots of the nodes of a rack: those that are there keep theirs when it is doubled. */ -}}
{{- $tokens := list 16383 8191 4095 12287 2047 10239 6143 14335 1023 9215 5119 13311 3071 11263 7167 15359 -}}
{{- if not (has (int .Values.nodesPerRack) (list 1 2 4 8 16)) }}
{{- fail "nodesPerRack must be 1, 2, 4, 8 or 16" }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "labels" . | nindent 4 }}
data:
{{- $domain := include "domain" . }}
{{- range $rack := until (int .Values.racks) }}
{{- range $index := until (int $.Values.nodesPerRack) }}
{{- $node := printf "%s-rack%d-%d" $.Release.Name (add1 $rack) $index }}
  {{ $node }}.toml: |
    [cluster]
    name = {{ $.Release.Name | quote }}
    seeds = [
    {{- range $other := until (int $.Values.racks) }}
        "{{ $.Release.Name }}-rack{{ add1 $other }}-0.{{ $domain }}:8101",
    {{- end }}
    ]
    {{- include "section" $.Values.settings.cluster }}

    [access]
    requirepass = { env = "REDIS_PASSWORD" }
    {{- include "section" $.Values.settings.access }}

    [admin]
    host = "0.0.0.0"
    token = { env = "TRIO_DYNOMITE_ADMIN_TOKEN" }
    {{- include "section" $.Values.settings.admin }}
    {{- range $section, $settings := omit $.Values.settings "cluster" "access" "admin" }}

    [{{ $section }}]
    {{- include "section" $settings }}
    {{- if eq $section "storage" }}
    path = "/data"
    {{- end }}
    {{- end }}

    [[nodes]]
    name = {{ $node | quote }}
    rack = "rack{{ add1 $rack }}"
    tokens = [{{ index $tokens $index }}]
    host = "0.0.0.0"
    announce_host = "{{ $node }}.{{ $domain }}"
    client_port = 6379
    shard_port = 16379
    peer_port = 8101
    admin_port = 22222
{{- end }}
{{- end }}
