# For clients: any node that is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "labels" . | nindent 4 }}
spec:
  selector: {{- include "labels" . | nindent 4 }}
  ports:
    - name: redis
      port: 6379
      targetPort: client
    - name: admin
      port: 22222
      targetPort: admin
---
# For the nodes, which must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-nodes
  labels: {{- include "labels" . | nindent 4 }}
    app.kubernetes.io/component: nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "labels" . | nindent 4 }}
  ports:
    - name: redis
      port: 6379
    - name: shard
      port: 16379
    - name: peer
      port: 8101
    - name: gossip
      port: 8101
      protocol: UDP
    - name: admin
      port: 22222
