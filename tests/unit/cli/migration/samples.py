"""Configurations of Dynomite and Redis."""

RACK = """\
dyn_o_mite:
  datacenter: dc
  rack: rack2
  dyn_listen: 127.0.0.2:8101
  dyn_seeds:
  - 127.0.0.1:8101:rack1:dc:1383429731
  - 127.0.0.3:8101:rack3:dc:1383429731 third
  listen: 127.0.0.2:8102
  servers:
  - 127.0.0.2:22122:1
  tokens: '1383429731'
  secure_server_option: datacenter
  pem_key_file: conf/dynomite.pem
  data_store: 0
  timeout: 1500
  hash_tag: "{}"
  read_consistency : dc_quorum
  write_consistency : DC_SAFE_QUORUM
  stats_listen: 0.0.0.0:22222
"""

REDIS = """\
# comment
bind 0.0.0.0
port 7000
requirepass "a long one"
user shop on ~shop:* +@read
timeout 30
databases 4
maxmemory 2gb
maxmemory-policy allkeys-lru
save 900 1 300 10
appendonly no
masterauth hidden
hz 10
hzz 10
"""

REDIS_TLS = """\
tls-port 6380
tls-cert-file /etc/redis/redis.crt
tls-key-file /etc/redis/redis.key
tls-ca-cert-file /etc/redis/ca.crt
"""

REDIS_TUNED = """\
notify-keyspace-events Ex
client-output-buffer-limit pubsub 64mb 8mb 60
slowlog-log-slower-than 1500
latency-tracking-info-percentiles 50 99.5
min-replicas-to-write 1
replica-priority 0
lua-time-limit 9000
"""

USERS = """\
user default off
user shop on >it's ~shop:* +@read (~other +get)
"""

LISTED = """\
 1) "maxmemory"
 2) "1048576"
 3) "save"
 4) ""
 5) "port"
 6) "7001"
"""
