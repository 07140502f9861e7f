# In the style of Compose files for bitnami/kafka with ZooKeeper, after the steps in docs/image.md.
x-broker: &bitnami
  image: ${RAFTSMAN_IMAGE}
  healthcheck:
    test: ["CMD", "kafka-topics.sh", "--list", "--bootstrap-server", "localhost:9092"]
    interval: 2s
    retries: 60

x-settings: &settings
  KAFKA_CFG_ZOOKEEPER_CONNECT: zookeeper:2181
  ALLOW_PLAINTEXT_LISTENER: "yes"
  KAFKA_CFG_CONTROLLER_QUORUM_VOTERS: 0@kafka-0:9099,1@kafka-1:9099
  # These only shorten the test.
  KAFKA_CFG_OFFSETS_TOPIC_NUM_PARTITIONS: 2
  KAFKA_CFG_TRANSACTION_STATE_LOG_NUM_PARTITIONS: 2
  KAFKA_CFG_GROUP_INITIAL_REBALANCE_DELAY_MS: 0

services:
  kafka-0:
    <<: *bitnami
    environment:
      <<: *settings
      KAFKA_CFG_BROKER_ID: 0
    volumes: ["kafka-0:/bitnami"]
  kafka-1:
    <<: *bitnami
    environment:
      <<: *settings
      KAFKA_CFG_BROKER_ID: 1
      KAFKA_CFG_LISTENERS: PLAINTEXT://:9092
    volumes: ["kafka-1:/bitnami/kafka"]
  bitnami-application:
    image: ${RAFTSMAN_IMAGE}
    depends_on: {kafka-0: {condition: service_healthy}, kafka-1: {condition: service_healthy}}
    command:
      - bash
      - -ec
      - |
        until kafka-topics.sh --bootstrap-server kafka-0:9092 --create --if-not-exists --topic orders --replication-factor 2; do
          sleep 1
        done
        echo "record ${RUN}" >/tmp/payload
        kafka-producer-perf-test.sh --bootstrap-server kafka-0:9092 --topic orders --num-records 1 --throughput -1 \
          --payload-file /tmp/payload --transactional-id application --transaction-duration-ms 1000
        kafka-console-consumer.sh --bootstrap-server kafka-1:9092 --topic orders --group run-${RUN} --from-beginning \
          --isolation-level read_committed --max-messages ${RUN}

volumes:
  kafka-0: {}
  kafka-1: {}
