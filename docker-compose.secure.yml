# Three nodes of a secured cluster, with nothing to prepare:
#   docker compose --file docker-compose.secure.yml up
# Clients need TLS, a login and ACLs. Those on this host use 127.0.0.1:9092, 9093 and 9094; containers in the same network use
# node1:9092, node2:9092 and node3:9092. The administrator's files are in /secure on each node: see docs/security/tls.md.
# Each node has a console: https://127.0.0.1:7092 (CONSOLE_PORT), 7093 (CONSOLE_PORT_2) and 7094 (CONSOLE_PORT_3).
# The schema registry is at https://127.0.0.1:8081 (REGISTRY_PORT), 8181 (REGISTRY_PORT_2) and 8281 (REGISTRY_PORT_3), with the same logins.
# With a registry of your own at 8081, set REGISTRY_LISTENER=none and REGISTRY_PORT=8381.
# The REST proxy is at port 8082 of every node, with HTTPS and the same logins. On this host it takes a free port, or PROXY_PORT.
# For convenience all nodes see that whole volume, with the authority's key. In production give each node only its own folder.

# The data must not be mixed with that of docker-compose.yml, which has no administrator. Hence other names for the volumes.
volumes:
  secure: {}
  closed1: {}
  closed2: {}
  closed3: {}

x-image: &image
  image: ${RAFTSMAN_IMAGE:-raftsman:latest}
  # No registry has this image.
  pull_policy: never

x-node: &node
  <<: *image
  restart: unless-stopped
  stop_grace_period: 30s
  environment:
    # Commands such as `docker compose exec node1 raftsman topics list` run as the administrator.
    RAFTSMAN_PROFILE: /secure/admin.properties
  depends_on:
    secure:
      condition: service_completed_successfully
  healthcheck:
    test: ["CMD", "/usr/local/bin/raftsman", "health", "--server-only", "--command-config", "/secure/admin.properties"]
    interval: 5s
    timeout: 5s
    retries: 3
    start_period: 10s

services:
  # Writes the certificates and settings at the first start, and changes nothing later.
  secure:
    <<: *image
    build:
      context: .
      dockerfile: deploy/Dockerfile
      args:
        BUILDER: ${RAFTSMAN_BUILDER:-rust:1.100-slim-bookworm}
    command: secure --dir /secure --days 3650 node1 node2 node3
    volumes: ["secure:/secure"]
  # Each node names the keys of the registry and the proxy, because the settings in a volume of an earlier release do not.
  node1:
    <<: *node
    hostname: node1
    ports: ["127.0.0.1:9092:19092", "127.0.0.1:${CONSOLE_PORT:-7092}:7092", "127.0.0.1:${REGISTRY_PORT:-8081}:8081",
            "127.0.0.1:${PROXY_PORT:-0}:8082"]
    volumes: ["secure:/secure:ro", "closed1:/var/lib/raftsman"]
    command: >-
      server /secure/node-1/server.properties
      --override listener.security.protocol.map=CLIENTS:SASL_SSL,OUTSIDE:SASL_SSL,NODES:SSL,CONTROLLER:SSL
      --override listeners=CLIENTS://:9092,OUTSIDE://:19092,NODES://:9094,CONTROLLER://:9093
      --override advertised.listeners=CLIENTS://node1:9092,OUTSIDE://127.0.0.1:9092,NODES://node1:9094
      --override schema.registry.listener=${REGISTRY_LISTENER:-https://0.0.0.0:8081}
      --override listener.name.registry.ssl.keystore.location=/secure/node-1/node.pem
      --override http.proxy.listener=https://0.0.0.0:8082
      --override listener.name.proxy.ssl.keystore.location=/secure/node-1/node.pem
      --override console.listener=:7092
  node2:
    <<: *node
    hostname: node2
    ports: ["127.0.0.1:9093:19092", "127.0.0.1:${CONSOLE_PORT_2:-7093}:7092", "127.0.0.1:${REGISTRY_PORT_2:-8181}:8081"]
    volumes: ["secure:/secure:ro", "closed2:/var/lib/raftsman"]
    command: >-
      server /secure/node-2/server.properties
      --override listener.security.protocol.map=CLIENTS:SASL_SSL,OUTSIDE:SASL_SSL,NODES:SSL,CONTROLLER:SSL
      --override listeners=CLIENTS://:9092,OUTSIDE://:19092,NODES://:9094,CONTROLLER://:9093
      --override advertised.listeners=CLIENTS://node2:9092,OUTSIDE://127.0.0.1:9093,NODES://node2:9094
      --override schema.registry.listener=${REGISTRY_LISTENER:-https://0.0.0.0:8081}
      --override listener.name.registry.ssl.keystore.location=/secure/node-2/node.pem
      --override http.proxy.listener=https://0.0.0.0:8082
      --override listener.name.proxy.ssl.keystore.location=/secure/node-2/node.pem
      --override console.listener=:7092
  node3:
    <<: *node
    hostname: node3
    ports: ["127.0.0.1:9094:19092", "127.0.0.1:${CONSOLE_PORT_3:-7094}:7092", "127.0.0.1:${REGISTRY_PORT_3:-8281}:8081"]
    volumes: ["secure:/secure:ro", "closed3:/var/lib/raftsman"]
    command: >-
      server /secure/node-3/server.properties
      --override listener.security.protocol.map=CLIENTS:SASL_SSL,OUTSIDE:SASL_SSL,NODES:SSL,CONTROLLER:SSL
      --override listeners=CLIENTS://:9092,OUTSIDE://:19092,NODES://:9094,CONTROLLER://:9093
      --override advertised.listeners=CLIENTS://node3:9092,OUTSIDE://127.0.0.1:9094,NODES://node3:9094
      --override schema.registry.listener=${REGISTRY_LISTENER:-https://0.0.0.0:8081}
      --override listener.name.registry.ssl.keystore.location=/secure/node-3/node.pem
      --override http.proxy.listener=https://0.0.0.0:8082
      --override listener.name.proxy.ssl.keystore.location=/secure/node-3/node.pem
      --override console.listener=:7092
