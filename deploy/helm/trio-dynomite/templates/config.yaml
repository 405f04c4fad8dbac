{{- /*
A file needs the variables, volumes and image of its own revision, and an upgrade gives those only to new pods. So no
ConfigMap ever changes: other files get another name, and the former ones stay while a pod may mount them.
*/ -}}
{{- $files := dict }}
{{- range (include "inUse" . | fromJson).configMaps }}
{{- $former := lookup "v1" "ConfigMap" $.Release.Namespace . }}
{{- if and $former (include "isOurs" (list $ $former)) }}
{{- $_ := set $files . (toYaml $former.data | nindent 2) }}
{{- end }}
{{- end }}
{{- $_ := set $files (include "configName" .) (include "nodeFiles" .) }}
{{- range $name, $data := $files }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "labels" $ | nindent 4 }}
  annotations: # Argo CD renders without `lookup`, and would delete the former ones
    argocd.argoproj.io/sync-options: Prune=false
    argocd.argoproj.io/compare-options: IgnoreExtraneous
data: {{- $data }}
{{- end }}

{{- define "configName" -}}
{{ .Release.Name }}-{{ include "nodeFiles" . | sha256sum | trunc 10 }}
{{- end }}

{{- /* The file of each pod, as YAML. */ -}}
{{- define "nodeFiles" -}}
{{- /* The last slots of the nodes of a rack. They count until the ring has a plan (resizing.yaml). */ -}}
{{- $tokens := list 16383 8191 4095 12287 2047 10239 6143 14335 1023 9215 5119 13311 3071 11263 7167 15359 -}}
{{- if not (has (int .Values.nodesPerRack) (list 1 2 4 8 16)) }}
{{- fail "nodesPerRack must be 1, 2, 4, 8 or 16" }}
{{- end }}
{{- $settings := .Values.settings | default dict }}
{{- if hasKey $settings "nodes" }}
{{- fail "settings.nodes: the chart writes the nodes; set racks and nodesPerRack" }}
{{- end }}
{{- if contains "admin_port" (toString ($settings.tls).ports) }}
{{- fail "settings.tls.ports has admin_port, where probes use plain text: leave tls.ports out to require TLS for all else" }}
{{- end }}
{{- $cluster := $settings.cluster | default dict }}
{{- $access := $settings.access | default dict }}
{{- $storage := $settings.storage | default dict }}
{{- $backup := dict }}
{{- with .Values.backup }}
{{- if or .destination .existingClaim }}
{{- $backup = dict "destination" (.destination | default "/backups") "every" .every "keep" .keep }}
{{- end }}
{{- end }}
{{- range $key, $value := $settings.backup }}
{{- $_ := set $backup $key $value }}
{{- end }}
{{- $admin := $settings.admin | default dict | deepCopy }}
{{- range $name := list "cluster.name" "access.requirepass" "admin.host" "admin.token" "storage.path" }}
{{- $path := splitList "." $name }}
{{- if eq (toJson (index (get $settings (first $path) | default dict) (last $path))) `""` }}
{{- fail (printf "settings.%s is empty: leave it out to use the chart's" $name) }}
{{- end }}
{{- end }}
{{- if (.Values.serviceMonitor).enabled }}
{{- $viewer := dict "name" "prometheus" "role" "viewer" "token" (dict "env" "VIEWER_TOKEN") }}
{{- $_ := set $admin "tokens" (append ($admin.tokens | default list) $viewer) }}
{{- end }}
{{- $domain := include "domain" . }}
{{- range $rack := until (int .Values.racks) }}
{{- range $index := until (int $.Values.nodesPerRack) }}
{{- $node := printf "%s-rack%d-%d" $.Release.Name (add1 $rack) $index }}
  {{ $node }}.toml: |
    [cluster]
    {{- if not $cluster.name }}
    name = {{ $.Release.Name | quote }}
    {{- end }}
    {{- if kindIs "invalid" $cluster.seeds }}
    seeds = [
    {{- range $other := until (int $.Values.racks) }}
        "{{ $.Release.Name }}-rack{{ add1 $other }}-0.{{ $domain }}:8101",
    {{- end }}
    ]
    {{- end }}
    {{- include "section" $cluster }}

    [access]
    {{- if not $access.requirepass }}
    requirepass = { env = "REDIS_PASSWORD" }
    {{- end }}
    {{- include "section" $access }}

    [admin]
    {{- if not $admin.host }}
    host = "{{ include "host" $ }}"
    {{- end }}
    {{- if not $admin.token }}
    token = { env = "TRIO_DYNOMITE_ADMIN_TOKEN" }
    {{- end }}
    {{- include "section" $admin }}

    [storage]
    {{- if not $storage.path }}
    path = "/data"
    {{- end }}
    {{- include "section" $storage }}
    {{- with $backup }}

    [backup]
    {{- include "section" . }}
    {{- end }}
    {{- range $section, $values := omit $settings "cluster" "access" "admin" "storage" "backup" }}
    {{- printf "\n\n    [%s]" $section }}
    {{- include "section" $values }}
    {{- end }}

    [[nodes]]
    name = {{ $node | quote }}
    rack = "rack{{ add1 $rack }}"
    tokens = [{{ index $tokens $index }}]
    host = "{{ include "host" $ }}"
    announce_host = "{{ $node }}.{{ $domain }}"
    client_port = 6379
    shard_port = 16379
    peer_port = 8101
    admin_port = 22222
{{- end }}
{{- end }}
{{- end }}
