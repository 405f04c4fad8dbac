# Every rack holds a full copy of the data.
racks: 3
# They share the copy of their rack: 1, 2, 4, 8 or 16. Before you change it or `racks`, read docs/containers.md.
nodesPerRack: 1

# At the installation, a Job creates the cluster if every pod is empty. For `helm template` and Argo CD, each
# rendering is an installation, so set this to false once the cluster exists.
createCluster: true

image:
  repository: trio-dynomite
  tag: "" # left out: the chart's appVersion
  pullPolicy: IfNotPresent
  pullSecrets: []

# A secret of yours with the keys `password`, of clients, `token`, for the admin port, and `peers`, without which no
# node can join: 16 characters or more. With serviceMonitor, also `viewer`, another token.
# Left out: the chart makes one with random values, and `helm upgrade` keeps it. `helm template` and Argo CD cannot
# read it back and would make new values each time, so they need a secret of yours.
existingSecret: ""

# A secret with ca.crt, tls.crt and tls.key (docs/containers.md). Left out: nodes make their own certificates.
tlsSecret: ""

# Further variables of the nodes, as in a pod's `env`: for passwords that `settings` name with `env`.
env: []

# Backups of the whole cluster (docs/containers.md). They are off without a destination or a claim.
backup:
  destination: "" # such as s3://bucket/folder
  existingClaim: "" # instead: a volume claim that all pods can mount (ReadWriteMany)
  every: 1d
  keep: 7
  # A secret whose keys become variables of the nodes: AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_DEFAULT_REGION,
  # and AWS_ENDPOINT_URL for other storage than Amazon's.
  existingSecret: ""

# The service account of the pods, if that gives them access to the bucket.
serviceAccountName: ""

# Listen on IPv6 as well as IPv4. Needed if pods have IPv6 addresses.
ipv6: false

# For the Prometheus Operator. It reads the metrics of every node with a viewer's token.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {} # those by which your Prometheus selects monitors
  # A secret with the cluster's CA as ca.crt. Left out: tlsSecret; without that, Prometheus does not verify the nodes.
  caSecret: ""

# More of cluster.toml, by section; that file explains the values. They replace those that the chart would write.
settings:
  # Levels and engine are stated for an image.tag of 0.5.0, which has other defaults.
  consistency:
    read: DC_QUORUM
    write: DC_QUORUM
  storage:
    engine: rocksdb
  timeouts:
    stop: 20s

storage:
  size: 10Gi
  class: "" # left out: the default one

resources:
  requests:
    cpu: 500m
    memory: 1Gi
  limits:
    memory: 2Gi

# On one machine, for a try, the nodes must be allowed to share it.
mayShareMachine: false
nodeSelector: {}
tolerations: []

clusterDomain: cluster.local
