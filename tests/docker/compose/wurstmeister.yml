# In the style of Compose files for wurstmeister/kafka.
services:
  wurstmeister:
    image: ${RAFTSMAN_IMAGE}
    environment:
      KAFKA_ZOOKEEPER_CONNECT: zookeeper:2181
      KAFKA_ADVERTISED_HOST_NAME: wurstmeister
      KAFKA_AUTO_CREATE_TOPICS_ENABLE: "false"
      KAFKA_CREATE_TOPICS: "orders:3:1,prices:1:1:compact"
    volumes: ["wurstmeister:/kafka"]
    healthcheck:
      test: kafka-topics.sh --bootstrap-server localhost:9092 --describe --topic prices | grep cleanup.policy=compact
      interval: 2s
      retries: 60
  wurstmeister-application:
    image: ${RAFTSMAN_IMAGE}
    depends_on: {wurstmeister: {condition: service_healthy}}
    command:
      - bash
      - -ec
      - |
        kafka-topics.sh --bootstrap-server wurstmeister:9092 --describe --topic orders | grep 'PartitionCount: 3'
        echo "key:record ${RUN}" | kafka-console-producer.sh --bootstrap-server wurstmeister:9092 --topic prices \
          --property parse.key=true --property key.separator=:
        kafka-console-consumer.sh --bootstrap-server wurstmeister:9092 --topic prices --partition 0 --offset 0 --max-messages ${RUN}

volumes:
  wurstmeister: {}
