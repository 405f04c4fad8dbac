# Three racks on one machine, a container each:
#   docker compose -f deploy/container/compose.yaml up --build --wait
#   redis-cli -p 8102 set greeting hello
#   redis-cli -p 8302 get greeting
# Only this machine reaches the published ports. Data stays in volumes; `down --volumes` deletes it.
name: trio-dynomite

x-image: &image
  image: trio-dynomite
  pull_policy: never # a registry's image of this name is not ours
  read_only: true
  tmpfs: /tmp
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-node: &node
  <<: *image
  restart: unless-stopped
  stop_grace_period: 15m # longer than timeouts.stop and the last snapshot
  depends_on:
    secret: { condition: service_completed_successfully }

services:
  # Makes the peer secret and the admin token once. At /data, its volume gets the image's user as its owner.
  secret:
    <<: *image
    build: # only here, since parallel builds of one tag can fail
      context: ../..
      dockerfile: deploy/container/Dockerfile
    entrypoint:
      - sh
      - -c
      - |
        umask 077
        test -s cluster.secret || head -c 32 /dev/urandom | base64 > cluster.secret
        test -s cluster.token || head -c 32 /dev/urandom | base64 > cluster.token
    network_mode: none
    volumes: ["secret:/data", "config:/etc/trio-dynomite"] # else the nodes would race to fill the second one
  node1:
    <<: *node
    command: [/etc/trio-dynomite/racks.toml, --node, node1]
    ports: ["127.0.0.1:8102:8102", "127.0.0.1:18102:18102", "127.0.0.1:22222:22222"]
    volumes:
      - config:/etc/trio-dynomite
      - ./racks.toml:/etc/trio-dynomite/racks.toml:ro
      - secret:/run/peers:ro
      - node1:/data
  node2:
    <<: *node
    command: [/etc/trio-dynomite/racks.toml, --node, node2]
    ports: ["127.0.0.1:8202:8202", "127.0.0.1:18202:18202", "127.0.0.1:22322:22222"]
    volumes:
      - config:/etc/trio-dynomite
      - ./racks.toml:/etc/trio-dynomite/racks.toml:ro
      - secret:/run/peers:ro
      - node2:/data
  node3:
    <<: *node
    command: [/etc/trio-dynomite/racks.toml, --node, node3]
    ports: ["127.0.0.1:8302:8302", "127.0.0.1:18302:18302", "127.0.0.1:22422:22222"]
    volumes:
      - config:/etc/trio-dynomite
      - ./racks.toml:/etc/trio-dynomite/racks.toml:ro
      - secret:/run/peers:ro
      - node3:/data

volumes:
  config: # for racks.id, with which nodes that lack their data wait for it
  secret:
  node1:
  node2:
  node3:
