# Three brokers of Confluent's image that find each other through one ZooKeeper.
x-broker: &broker
  image: confluentinc/cp-kafka:7.4.0
  depends_on: [zookeeper]
  restart: on-failure

services:
  zookeeper:
    image: confluentinc/cp-zookeeper:7.4.0
    hostname: zookeeper
    environment:
      ZOOKEEPER_SERVER_ID: 1
      ZOOKEEPER_CLIENT_PORT: 2181
      ZOOKEEPER_TICK_TIME: 2000
    volumes: ["zookeeper:/var/lib/zookeeper/data"]

  cup-1:
    <<: *broker
    ports: ["127.0.0.1:6191:6191"]
    environment:
      KAFKA_BROKER_ID: 1
      KAFKA_ZOOKEEPER_CONNECT: zookeeper:2181
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://cup-1:19092,EXTERNAL://localhost:6191
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:PLAINTEXT,EXTERNAL:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
    volumes: ["cup-1:/var/lib/kafka/data"]

  cup-2:
    <<: *broker
    ports: ["127.0.0.1:6291:6291"]
    environment:
      KAFKA_BROKER_ID: 2
      KAFKA_ZOOKEEPER_CONNECT: zookeeper:2181
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://cup-2:19092,EXTERNAL://localhost:6291
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:PLAINTEXT,EXTERNAL:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
    volumes: ["cup-2:/var/lib/kafka/data"]

  cup-3:
    <<: *broker
    ports: ["127.0.0.1:6391:6391"]
    environment:
      KAFKA_BROKER_ID: 3
      KAFKA_ZOOKEEPER_CONNECT: zookeeper:2181
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://cup-3:19092,EXTERNAL://localhost:6391
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:PLAINTEXT,EXTERNAL:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
    volumes: ["cup-3:/var/lib/kafka/data"]

volumes:
  zookeeper:
  cup-1:
  cup-2:
  cup-3:
