# Confluent's image without ZooKeeper, at a time when that took a script, which ends with the image's own start.
services:
  broker:
    image: confluentinc/cp-kafka:7.3.2
    hostname: pot
    ports:
      - "127.0.0.1:6092:9092"
    environment:
      KAFKA_BROKER_ID: 1
      KAFKA_NODE_ID: 1
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://pot:29092,PLAINTEXT_HOST://localhost:6092
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@pot:29093
      KAFKA_LISTENERS: PLAINTEXT://pot:29092,CONTROLLER://pot:29093,PLAINTEXT_HOST://0.0.0.0:9092
      KAFKA_INTER_BROKER_LISTENER_NAME: PLAINTEXT
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_LOG_DIRS: /tmp/kraft-combined-logs
    volumes:
      - ./update_run.sh:/tmp/update_run.sh
    command: bash -c 'if [ ! -f /tmp/update_run.sh ]; then echo "update_run.sh is missing" && exit 1; else sh /tmp/update_run.sh && /etc/confluent/docker/run; fi'
