# Three nodes, each broker and controller. Clients on this host use 127.0.0.1:9092, 9093 and 9094; containers in
# the same network use node1:19092, node2:19092 and node3:19092.
# The first `docker compose up` builds the image; `docker compose up --build` builds it again after a change.
# Each node's console shows the whole cluster: http://127.0.0.1:7092 (CONSOLE_PORT), 7093 (CONSOLE_PORT_2) and 7094 (CONSOLE_PORT_3).
# The schema registry is at http://127.0.0.1:8081 (REGISTRY_PORT), 8181 (REGISTRY_PORT_2) and 8281 (REGISTRY_PORT_3), and
# for containers at port 8081 of every node.
# With a registry of your own at 8081: REGISTRY_LISTENER=none REGISTRY_PORT=8381 docker compose up.
# The REST proxy is at port 8082 of every node. On this host it takes a free port, which `docker compose port node1 8082`
# shows, or PROXY_PORT.
# With `docker compose --profile metrics up` Prometheus and Grafana run, too: http://127.0.0.1:3000 has a dashboard, and
# http://127.0.0.1:9090/alerts the alerts.

x-node: &node
  image: ${RAFTSMAN_IMAGE:-raftsman:latest}
  # No registry has this image.
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 30s
  healthcheck:
    test: ["CMD", "/usr/local/bin/raftsman", "health", "--server-only", "--bootstrap-server", "127.0.0.1:19092"]
    interval: 5s
    timeout: 5s
    retries: 3
    start_period: 10s

x-settings: &settings
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@node1:29092,2@node2:29092,3@node3:29092
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_INTER_BROKER_LISTENER_NAME: INSIDE
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT
  KAFKA_LOG_DIRS: /var/lib/raftsman
  KAFKA_HEALTH_LISTENER: ":8080"
  KAFKA_CONSOLE_LISTENER: ":7092"
  KAFKA_SCHEMA_REGISTRY_LISTENER: ${REGISTRY_LISTENER:-0.0.0.0:8081}
  KAFKA_HTTP_PROXY_LISTENER: ":8082"
  # For commands in the containers, such as `docker compose exec node1 raftsman topics list`.
  KAFKA_BOOTSTRAP_SERVERS: node1:19092,node2:19092,node3:19092

services:
  node1:
    <<: *node
    # Only this node has `build`, so that the image is built once for all three.
    build:
      context: .
      dockerfile: deploy/Dockerfile
      args:
        BUILDER: ${RAFTSMAN_BUILDER:-rust:1.100-slim-bookworm}
    hostname: node1
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:${CONSOLE_PORT:-7092}:7092", "127.0.0.1:${REGISTRY_PORT:-8081}:8081",
            "127.0.0.1:${PROXY_PORT:-0}:8082"]
    volumes: ["node1:/var/lib/raftsman"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: "1"
      KAFKA_LISTENERS: INSIDE://:19092,OUTSIDE://:9092,CONTROLLER://:29092
      KAFKA_ADVERTISED_LISTENERS: INSIDE://node1:19092,OUTSIDE://127.0.0.1:9092
  node2:
    <<: *node
    hostname: node2
    ports: ["127.0.0.1:9093:9093", "127.0.0.1:${CONSOLE_PORT_2:-7093}:7092", "127.0.0.1:${REGISTRY_PORT_2:-8181}:8081"]
    volumes: ["node2:/var/lib/raftsman"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: "2"
      KAFKA_LISTENERS: INSIDE://:19092,OUTSIDE://:9093,CONTROLLER://:29092
      KAFKA_ADVERTISED_LISTENERS: INSIDE://node2:19092,OUTSIDE://127.0.0.1:9093
  node3:
    <<: *node
    hostname: node3
    ports: ["127.0.0.1:9094:9094", "127.0.0.1:${CONSOLE_PORT_3:-7094}:7092", "127.0.0.1:${REGISTRY_PORT_3:-8281}:8081"]
    volumes: ["node3:/var/lib/raftsman"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: "3"
      KAFKA_LISTENERS: INSIDE://:19092,OUTSIDE://:9094,CONTROLLER://:29092
      KAFKA_ADVERTISED_LISTENERS: INSIDE://node3:19092,OUTSIDE://127.0.0.1:9094

  prometheus:
    image: prom/prometheus:v3.5.0
    profiles: [metrics]
    ports: ["127.0.0.1:9090:9090"]
    volumes:
      - ./deploy/metrics/prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./deploy/metrics/alerts.yml:/etc/prometheus/alerts.yml:ro
      - prometheus:/prometheus
  grafana:
    image: grafana/grafana:12.1.0
    profiles: [metrics]
    ports: ["127.0.0.1:3000:3000"]
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_ANALYTICS_CHECK_FOR_UPDATES: "false"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /var/lib/grafana/dashboards/raftsman.json
    volumes:
      - ./deploy/metrics/grafana-datasource.yml:/etc/grafana/provisioning/datasources/raftsman.yml:ro
      - ./deploy/metrics/grafana-dashboards.yml:/etc/grafana/provisioning/dashboards/raftsman.yml:ro
      - ./deploy/metrics/dashboard.json:/var/lib/grafana/dashboards/raftsman.json:ro

volumes:
  node1: {}
  node2: {}
  node3: {}
  prometheus: {}
