{{- $config := include "configName" . }}
{{- range $number := until (int .Values.racks) }}
{{- $rack := printf "rack%d" (add1 $number) }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $.Release.Name }}-{{ $rack }}
  labels: {{- include "labels" $ | nindent 4 }}
    rack: {{ $rack }}
spec:
  serviceName: {{ $.Release.Name }}-nodes
  replicas: {{ $.Values.nodesPerRack }}
  podManagementPolicy: Parallel
  # Racks know nothing of each other's updates: docs/containers.md replaces the pods one by one.
  updateStrategy:
    type: OnDelete
  selector:
    matchLabels: {{- include "labels" $ | nindent 6 }}
      rack: {{ $rack }}
  template:
    metadata:
      labels: {{- include "labels" $ | nindent 8 }}
        rack: {{ $rack }}
    spec:
      automountServiceAccountToken: false
      {{- with $.Values.serviceAccountName }}
      serviceAccountName: {{ . }}
      {{- end }}
      enableServiceLinks: false
      terminationGracePeriodSeconds: 900 # longer than timeouts.stop and the last snapshot
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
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
      {{- if not $.Values.mayShareMachine }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "labels" $ | nindent 18 }}
          # Racks in zones of their own, where there are as many.
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels: {{- include "labels" $ | nindent 20 }}
                  matchExpressions:
                    - key: rack
                      operator: NotIn
                      values: [{{ $rack }}]
      {{- end }}
      containers:
        - name: node
          image: {{ $.Values.image.repository }}:{{ $.Values.image.tag | default $.Chart.AppVersion }}
          imagePullPolicy: {{ $.Values.image.pullPolicy }}
          args: ["/etc/trio-dynomite/$(POD_NAME).toml", --node, $(POD_NAME)]
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: REDIS_PASSWORD
              valueFrom:
                secretKeyRef:
                  name: {{ include "secret" $ }}
                  key: password
            - name: TRIO_DYNOMITE_ADMIN_TOKEN
              valueFrom:
                secretKeyRef:
                  name: {{ include "secret" $ }}
                  key: token
            - name: TRIO_DYNOMITE__PEERS__SECRET
              valueFrom:
                secretKeyRef:
                  name: {{ include "secret" $ }}
                  key: peers
            {{- if ($.Values.serviceMonitor).enabled }}
            - name: VIEWER_TOKEN
              valueFrom:
                secretKeyRef:
                  name: {{ include "secret" $ }}
                  key: viewer
            {{- end }}
            {{- with $.Values.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
            {{- if $.Values.tlsSecret }}
            - { name: TRIO_DYNOMITE__TLS__CA, value: /certs/ca.crt }
            - { name: TRIO_DYNOMITE__TLS__CERT, value: /certs/tls.crt }
            - { name: TRIO_DYNOMITE__TLS__KEY, value: /certs/tls.key }
            {{- else if not (deepEqual (($.Values.settings).tls).ports list) }}
            - { name: TRIO_DYNOMITE__TLS__NAMES, value: {{ include "tlsNames" $ | quote }} }
            {{- end }}
          {{- with ($.Values.backup).existingSecret }}
          envFrom:
            - secretRef:
                name: {{ . }}
          {{- end }}
          ports:
            - name: client
              containerPort: 6379
            - name: shard
              containerPort: 16379
            - name: peer
              containerPort: 8101
            - name: gossip
              containerPort: 8101
              protocol: UDP
            - name: admin
              containerPort: 22222
          # It may take minutes to open a large database, and hours to copy one; only the latter is alive.
          startupProbe:
            httpGet:
              path: /livez
              port: admin
            periodSeconds: 5
            failureThreshold: 360
            terminationGracePeriodSeconds: 10
          livenessProbe:
            httpGet:
              path: /livez
              port: admin
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 10 # a hung node would ignore SIGTERM for all of the pod's period
          readinessProbe:
            httpGet:
              path: /readyz
              port: admin
            periodSeconds: 2
            timeoutSeconds: 2
          lifecycle:
            preStop: # others take over, and services learn to send no clients here; then SIGTERM
              exec:
                command: [sh, -c, 'trio-dynomite drain "$POD_NAME" --at 127.0.0.1:22222; sleep 5']
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          resources: {{- toYaml $.Values.resources | nindent 12 }}
          volumeMounts:
            - name: data
              mountPath: /data
            - name: config
              mountPath: /etc/trio-dynomite
              readOnly: true # so a pod never creates a cluster by itself (creating.yaml)
            - name: tmp
              mountPath: /tmp
            {{- if ($.Values.backup).existingClaim }}
            - name: backups
              mountPath: /backups
            {{- end }}
            {{- if $.Values.tlsSecret }}
            - name: certs
              mountPath: /certs
            {{- end }}
      volumes:
        {{- with $.Values.tlsSecret }}
        - name: certs
          secret:
            secretName: {{ . }}
        {{- end }}
        {{- with ($.Values.backup).existingClaim }}
        - name: backups
          persistentVolumeClaim:
            claimName: {{ . }}
        {{- end }}
        - name: config
          configMap:
            name: {{ $config }}
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $.Values.storage.class }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ $.Values.storage.size }}
{{- end }}
