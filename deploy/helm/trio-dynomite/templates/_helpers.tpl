{{- define "labels" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- /* Where the nodes find each other: a name for each, also before it is ready. */ -}}
{{- define "domain" -}}
{{ .Release.Name }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- /* "true" if an object has the labels of this release. From a list: the top context, and the object. */ -}}
{{- define "isOurs" -}}
{{- $wanted := include "labels" (first .) | fromYaml }}
{{- $labels := (last .).metadata.labels | default dict }}
{{- if deepEqual $wanted (pick $labels "app.kubernetes.io/name" "app.kubernetes.io/instance") }}true{{ end }}
{{- end }}

{{- /* The StatefulSets that exist, as JSON: their replicas by name. `helm template` finds none. */ -}}
{{- define "running" -}}
{{- $found := dict }}
{{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items }}
{{- if include "isOurs" (list $ .) }}
{{- $_ := set $found .metadata.name .spec.replicas }}
{{- end }}
{{- end }}
{{- toJson $found }}
{{- end }}

{{- /*
The names of the `configMaps` and `secrets` that nodes need to start again, as JSON. The StatefulSets count, too, since
they may make a pod while the upgrade waits for a hook.
*/ -}}
{{- define "inUse" -}}
{{- $found := dict "configMaps" list "secrets" list }}
{{- $sets := (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items | default list }}
{{- range concat $sets ((lookup "v1" "Pod" .Release.Namespace "").items | default list) }}
{{- if include "isOurs" (list $ .) }}
{{- $pod := (.spec.template).spec | default .spec }}
{{- range $pod.volumes }}
{{- if and (eq .name "config") .configMap }}
{{- $_ := set $found "configMaps" (append $found.configMaps .configMap.name | uniq) }}
{{- end }}
{{- end }}
{{- range $pod.containers }}
{{- range .env }}
{{- with (.valueFrom).secretKeyRef }}
{{- $_ := set $found "secrets" (append $found.secrets .name | uniq) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- toJson $found }}
{{- end }}

{{- define "secret" -}}
{{ .Values.existingSecret | default .Release.Name }}
{{- end }}

{{- define "host" -}}
{{ ternary "::" "0.0.0.0" (eq (toString .Values.ipv6) "true") }}
{{- end }}

{{- /* "true" if other pods need TLS on all ports, as they do without `tls.ports`; otherwise "". */ -}}
{{- define "requiresTls" -}}
{{- if kindIs "invalid" ((.Values.settings).tls).ports }}true{{ end }}
{{- end }}

{{- /* The names of both services, which the nodes' own certificates must have, and those of the user. */ -}}
{{- define "tlsNames" -}}
{{- $names := ((.Values.settings).tls).names | default list }}
{{- range $service := list .Release.Name (printf "%s-nodes" .Release.Name) }}
{{- $name := printf "%s.%s" $service $.Release.Namespace }}
{{- $names = concat $names (list $service $name (printf "%s.svc" $name) (printf "%s.svc.%s" $name $.Values.clusterDomain)) }}
{{- end }}
{{- join "," $names }}
{{- end }}

{{- /* A value as TOML. Texts, numbers and booleans are written as in JSON; null leaves a key out. */ -}}
{{- define "toml" -}}
{{- $parts := list }}
{{- if kindIs "map" . }}
{{- range $key, $value := . }}
{{- if not (kindIs "invalid" $value) }}
{{- $parts = append $parts (printf "%s = %s" (toJson $key) (include "toml" $value)) }}
{{- end }}
{{- end }}
{{- printf "{ %s }" (join ", " $parts) }}
{{- else if kindIs "slice" . }}
{{- range . }}
{{- $parts = append $parts (include "toml" .) }}
{{- end }}
{{- printf "[%s]" (join ", " $parts) }}
{{- else }}
{{- toJson . }}
{{- end }}
{{- end }}

{{- /* The lines of one section of `settings`. */ -}}
{{- define "section" -}}
{{- range $key, $value := . }}
{{- if not (kindIs "invalid" $value) }}
    {{ $key }} = {{ include "toml" $value }}
{{- end }}
{{- end }}
{{- end }}
