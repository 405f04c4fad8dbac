# Every rack holds a full copy of the data.
racks: 3
# They share the copy of their rack. To grow, double it (1, 2, 4, 8, 16): half of each node's keys moves.
nodesPerRack: 1

image:
  repository: trio-dynomite
  tag: "" # left out: the chart's appVersion
  pullPolicy: IfNotPresent
  pullSecrets: []

# A secret of yours with the keys `password`, of clients, `token`, for the admin port, and `peers`, without which no
# node can join: 16 characters or more.
# Left out: the chart makes one with random values, and keeps it.
existingSecret: ""

# A secret with ca.crt, tls.crt and tls.key, for `peers.tls` and `tls.ports` in `settings` (docs/containers.md).
tlsSecret: ""

# More of cluster.toml, by section. What a value is, is explained there.
settings:
  # With one node in each rack, this makes transactions on any keys cheapest: one node is primary for all keys.
  # Choose it at the installation. Nodes that differ in it refuse each other, so pods cannot change it one by one.
  # cluster:
  #   primaries: one rack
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
