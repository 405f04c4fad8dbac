# An application with a proxy in its pod, for the cluster of `helm install db deploy/helm/trio-dynomite`.
# It needs Kubernetes 1.29 or later. docs/proxy.md explains it.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: shop
spec:
  replicas: 2
  selector:
    matchLabels: { app: shop }
  template:
    metadata:
      labels: { app: shop }
    spec:
      # Neither may let the application read the cluster's secret.
      automountServiceAccountToken: false
      shareProcessNamespace: false
      # With those of the containers, this meets the Pod Security Standard "restricted".
      securityContext:
        runAsNonRoot: true # so the application's image must name a user by its number
        seccompProfile: { type: RuntimeDefault }
      initContainers:
        - name: proxy
          image: registry.example.com/trio-dynomite:0.6.0
          restartPolicy: Always # a sidecar: it is ready before the application starts, and stops after it
          args: [proxy, --seeds, "db-nodes:8101", --admin-port, "22222", --set, admin.host=0.0.0.0]
          env:
            - name: TRIO_DYNOMITE__PEERS__SECRET
              valueFrom:
                secretKeyRef: { name: db, key: peers }
          startupProbe:
            httpGet: { path: /readyz, port: 22222 }
            periodSeconds: 1
            failureThreshold: 600
            terminationGracePeriodSeconds: 10
          readinessProbe:
            httpGet: { path: /readyz, port: 22222 }
          livenessProbe:
            httpGet: { path: /livez, port: 22222 }
            terminationGracePeriodSeconds: 10 # a hung proxy would ignore SIGTERM for all of the pod's period
          resources:
            requests: { cpu: 100m, memory: 128Mi }
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
      containers:
        - name: shop
          image: registry.example.com/shop
          env:
            - name: REDIS_PASSWORD
              valueFrom:
                secretKeyRef: { name: db, key: password }
            - name: REDIS_URL
              value: redis://:$(REDIS_PASSWORD)@127.0.0.1:6379
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
