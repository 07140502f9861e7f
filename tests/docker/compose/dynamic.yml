# A pair with Bitnami's initial controllers, and with neither advertised listeners nor replication factors.
x-settings: &settings
  KAFKA_CFG_PROCESS_ROLES: controller,broker
  KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: left:9099
  KAFKA_INITIAL_CONTROLLERS: 0@left:9099:AAAAAAAAAAAAAAAAAAABAA,1@right:9099:AAAAAAAAAAAAAAAAAAACAA
  # These only shorten the test.
  KAFKA_CFG_OFFSETS_TOPIC_NUM_PARTITIONS: 2
  KAFKA_CFG_GROUP_INITIAL_REBALANCE_DELAY_MS: 0

services:
  left:
    image: ${RAFTSMAN_IMAGE}
    ports: ["127.0.0.1:9093:9093"]
    environment:
      <<: *settings
      KAFKA_CFG_NODE_ID: 0
      KAFKA_CFG_LISTENERS: PLAINTEXT://:9093,CONTROLLER://:9099
    volumes: ["left:/bitnami/kafka"]
  right:
    image: ${RAFTSMAN_IMAGE}
    ports: ["127.0.0.1:9094:9094"]
    environment:
      <<: *settings
      KAFKA_CFG_NODE_ID: 1
      KAFKA_CFG_LISTENERS: PLAINTEXT://:9094,CONTROLLER://:9099
    volumes: ["right:/bitnami/kafka"]
  dynamic-application:
    image: ${RAFTSMAN_IMAGE}
    depends_on: [left, right]
    command:
      - bash
      - -ec
      - |
        cub kafka-ready -b left:9093 2 100
        kafka-topics.sh --bootstrap-server left:9093 --create --if-not-exists --topic orders --replication-factor 2
        echo "record ${RUN}" | kafka-console-producer.sh --bootstrap-server left:9093 --topic orders
        kafka-console-consumer.sh --bootstrap-server right:9094 --topic orders --group run-${RUN} --from-beginning --max-messages ${RUN}

volumes:
  left: {}
  right: {}
