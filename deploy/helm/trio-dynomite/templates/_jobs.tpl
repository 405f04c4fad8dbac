{{- /* The options with which a command reaches the first pod, also before that is ready. */ -}}
{{- define "at" -}}
{{- $hasTls := include "requiresTls" . -}}
--at {{ if $hasTls }}https://{{ end }}{{ .Release.Name }}-rack1-0.{{ include "domain" . }}:22222
{{- if and $hasTls .Values.tlsSecret }} --ca /certs/ca.crt --cert /certs/tls.pem{{ end }}
{{- end }}

{{- /* The pod of a Job, from a list: the top context, the name of the container, and its command. */ -}}
{{- define "jobPod" -}}
{{- $top := first . }}
{{- $hasTls := include "requiresTls" $top }}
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
      {{- with $top.Values.image.pullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with $top.Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with $top.Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: {{ index . 1 }}
          image: {{ $top.Values.image.repository }}:{{ $top.Values.image.tag | default $top.Chart.AppVersion }}
          imagePullPolicy: {{ $top.Values.image.pullPolicy }}
          command: [sh, -c, {{ index . 2 | quote }}]
          env:
            {{- $token := (($top.Values.settings).admin).token }}
            {{- $variable := kindIs "map" $token | ternary $token dict | pluck "env" | first }}
            {{- range $top.Values.env }}
            {{- if eq .name (toString $variable) }}
            - {{ toJson . }}
            {{- end }}
            {{- end }}
            - name: TRIO_DYNOMITE_ADMIN_TOKEN
              {{- if and $variable (ne (toString $variable) "TRIO_DYNOMITE_ADMIN_TOKEN") }}
              value: $({{ $variable }})
              {{- else if kindIs "string" $token }}
              value: {{ quote $token }}
              {{- else }}
              valueFrom:
                secretKeyRef:
                  name: {{ include "secret" $top }}
                  key: token
              {{- end }}
            {{- if and $hasTls (not $top.Values.tlsSecret) }}
            - name: TRIO_DYNOMITE__PEERS__SECRET # the nodes' CA follows from it
              valueFrom:
                secretKeyRef:
                  name: {{ include "secret" $top }}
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
      {{- if and $hasTls $top.Values.tlsSecret }}
          volumeMounts:
            - { name: certs, mountPath: /certs }
      volumes:
        - name: certs
          secret:
            secretName: {{ $top.Values.tlsSecret }}
            items: # --cert finds the key of NAME.pem in NAME.key
              - { key: ca.crt, path: ca.crt }
              - { key: tls.crt, path: tls.pem }
              - { key: tls.key, path: tls.key }
      {{- end }}
{{- end }}
