# In the style of Compose files for apache/kafka. The volume is where that image keeps its data.
services:
  apache:
    image: ${RAFTSMAN_IMAGE}
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://apache:9092
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@localhost:9093
    volumes: ["apache:/tmp/kraft-combined-logs"]
    healthcheck:
      test: timeout 5 nc -z localhost 9092 && bash -c '</dev/tcp/localhost/9092'
      interval: 2s
      retries: 60
  apache-application:
    image: ${RAFTSMAN_IMAGE}
    depends_on: {apache: {condition: service_healthy}}
    command:
      - sh
      - -ec
      - |
        cd /opt/kafka/bin
        echo "record ${RUN}" | ./kafka-console-producer.sh --bootstrap-server apache:9092 --topic orders
        ./kafka-console-consumer.sh --bootstrap-server apache:9092 --topic orders --partition 0 --offset 0 --max-messages ${RUN}

volumes:
  apache: {}
