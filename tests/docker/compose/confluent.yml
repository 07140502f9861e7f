# In the style of Compose files for confluentinc/cp-kafka, in which sh is bash.
services:
  confluent:
    image: ${RAFTSMAN_IMAGE}
    hostname: confluent
    environment:
      CLUSTER_ID: RjYwMkE4QzQxRDk3NDVCMg
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_LISTENERS: PLAINTEXT://confluent:29092,CONTROLLER://confluent:29093,PLAINTEXT_HOST://0.0.0.0:9092
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://confluent:29092,PLAINTEXT_HOST://localhost:9092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: PLAINTEXT
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@confluent:29093
    volumes: ["confluent:/var/lib/kafka"]
    healthcheck:
      test: echo >/dev/tcp/localhost/9092 && cub kafka-ready -b localhost:9092 1 5
      interval: 2s
      retries: 60
  confluent-application:
    image: ${RAFTSMAN_IMAGE}
    depends_on: {confluent: {condition: service_healthy}}
    entrypoint: [/bin/sh, -ec]
    command:
      - |
        server=(--bootstrap-server confluent:29092)
        for n in {1..3}; do /usr/bin/kafka-topics "$${server[@]}" --create --if-not-exists --topic orders-$$n; done
        echo "record ${RUN}" | kafka-console-producer "$${server[@]}" --topic orders-3
        /bin/kafka-console-consumer "$${server[@]}" --topic orders-3 --partition 0 --offset 0 --max-messages ${RUN}

volumes:
  confluent: {}
