# Three nodes of Apache Kafka, each a broker and a controller, with settings that they share.
x-kafka: &kafka
  image: apache/kafka:4.0.0
  restart: on-failure

x-settings: &settings
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kettle-1:9093,2@kettle-2:9093,3@kettle-3:9093
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_INTER_BROKER_LISTENER_NAME: PLAINTEXT
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_MIN_INSYNC_REPLICAS: 2
  KAFKA_NUM_PARTITIONS: 6
  CLUSTER_ID: a2V0dGxlcy1vZi1rYWZrYQ

services:
  kettle-1:
    <<: *kafka
    hostname: kettle-1
    ports: ["127.0.0.1:6191:9092"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 1
      KAFKA_LISTENERS: PLAINTEXT://:19092,CONTROLLER://:9093,PLAINTEXT_HOST://:9092
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kettle-1:19092,PLAINTEXT_HOST://localhost:6191
    volumes: ["kettle-1:/tmp/kraft-combined-logs"]

  kettle-2:
    <<: *kafka
    hostname: kettle-2
    ports: ["127.0.0.1:6291:9092"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 2
      KAFKA_LISTENERS: PLAINTEXT://:19092,CONTROLLER://:9093,PLAINTEXT_HOST://:9092
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kettle-2:19092,PLAINTEXT_HOST://localhost:6291
    volumes: ["kettle-2:/tmp/kraft-combined-logs"]

  kettle-3:
    <<: *kafka
    hostname: kettle-3
    ports: ["127.0.0.1:6391:9092"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 3
      KAFKA_LISTENERS: PLAINTEXT://:19092,CONTROLLER://:9093,PLAINTEXT_HOST://:9092
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kettle-3:19092,PLAINTEXT_HOST://localhost:6391
    volumes: ["kettle-3:/tmp/kraft-combined-logs"]

volumes:
  kettle-1:
  kettle-2:
  kettle-3:
