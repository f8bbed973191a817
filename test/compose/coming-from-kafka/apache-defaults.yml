# The shortest file there is: Apache Kafka with its own defaults.
services:
  broker:
    image: apache/kafka:latest
    ports:
      - "127.0.0.1:6092:9092"
