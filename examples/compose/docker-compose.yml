# Three brokers, configured by the variables that compose files for Bitnami's image have.
# The image: cargo xtask dist image && docker load --input target/dist/raftsman-*-image.tar

x-broker: &broker
  image: raftsman:latest

x-settings: &settings
  KAFKA_CFG_PROCESS_ROLES: controller,broker
  KAFKA_CFG_CONTROLLER_QUORUM_VOTERS: 0@kafka-0:9093,1@kafka-1:9093,2@kafka-2:9093
  KAFKA_CFG_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_CFG_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093,EXTERNAL://:9094
  KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,EXTERNAL:PLAINTEXT,PLAINTEXT:PLAINTEXT
  KAFKA_CFG_INTER_BROKER_LISTENER_NAME: PLAINTEXT
  ALLOW_PLAINTEXT_LISTENER: "yes"

services:
  kafka-0:
    <<: *broker
    ports: ["127.0.0.1:9092:9094"]
    environment:
      <<: *settings
      KAFKA_CFG_NODE_ID: 0
      KAFKA_CFG_ADVERTISED_LISTENERS: PLAINTEXT://kafka-0:9092,EXTERNAL://127.0.0.1:9092
  kafka-1:
    <<: *broker
    ports: ["127.0.0.1:9093:9094"]
    environment:
      <<: *settings
      KAFKA_CFG_NODE_ID: 1
      KAFKA_CFG_ADVERTISED_LISTENERS: PLAINTEXT://kafka-1:9092,EXTERNAL://127.0.0.1:9093
  kafka-2:
    <<: *broker
    ports: ["127.0.0.1:9094:9094"]
    environment:
      <<: *settings
      KAFKA_CFG_NODE_ID: 2
      KAFKA_CFG_ADVERTISED_LISTENERS: PLAINTEXT://kafka-2:9092,EXTERNAL://127.0.0.1:9094
