# Three nodes on one machine:   docker-compose up -d
# From the host:                ottla topic list -b localhost:9093,localhost:9193,localhost:9293
# From a container on the same network: -b ottla-1:9093,ottla-2:9093,ottla-3:9093
# Kafka's clients: bootstrap.servers=localhost:9092,localhost:9192,localhost:9292 on the host, ottla-1:9092,ottla-2:9092,ottla-3:9092 in a container
#
# Nothing is encrypted and nobody has to say who he is, so the ports are published on this machine's loopback only.
# docker-compose.secure.yml is the same with encryption and users. docs/operations/docker.md#backup adds a continuous backup.

x-node: &node
  image: ottla
  build: .
  restart: unless-stopped
  # An orderly stop hands leaderships over, answers what is in flight (shutdown.timeout.ms) and closes the logs.
  stop_grace_period: 40s
  # Passes signals on from the first moment, when the node cannot hear them yet.
  init: true
  read_only: true
  tmpfs:
    - /tmp
  cap_drop:
    - ALL
  security_opt:
    - no-new-privileges:true
  # What one node may take, so that none starves the others: OTTLA_MEMORY and OTTLA_CPUS raise it (a machine with one processor needs OTTLA_CPUS=1).
  # The page cache of the logs counts as memory, but is given back before a node is killed for want of it. Partitions and connections each keep files open.
  mem_limit: ${OTTLA_MEMORY:-2g}
  cpus: ${OTTLA_CPUS:-2}
  pids_limit: 256
  # The memory of a process that crashes holds private keys and passwords.
  ulimits:
    core: 0
  logging:
    driver: json-file
    options:
      max-size: 16m
      max-file: "4"

x-environment: &environment
  OTTLA_CONTROLLER_QUORUM_VOTERS: 1@ottla-1:9095,2@ottla-2:9095,3@ottla-3:9095
  OTTLA_NODE_LISTENERS: 0.0.0.0:9095
  # Kafka's clients are told the addresses of the listener that they came through: INTERNAL from other containers, HOST from this machine.
  OTTLA_LISTENERS: INTERNAL://0.0.0.0:9092,HOST://0.0.0.0:19092
  OTTLA_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:PLAINTEXT,HOST:PLAINTEXT

services:
  ottla-1:
    <<: *node
    hostname: ottla-1
    environment:
      <<: *environment
      OTTLA_NODE_ID: "1"
      # A client is told the addresses of that list's place by which it came: the first inside, the second on the host.
      OTTLA_GRPC_ADVERTISED_LISTENERS: ottla-1:9093,localhost:9093
      OTTLA_ADVERTISED_LISTENERS: INTERNAL://ottla-1:9092,HOST://localhost:9092
      # curl localhost:9094/api; the schema registry is at localhost:9094/registry
      OTTLA_HTTP_API_ENABLE: "true"
    ports:
      - 127.0.0.1:9092:19092
      - 127.0.0.1:9093:9093
      - 127.0.0.1:9094:9094
    volumes:
      - ottla-1:/data

  ottla-2:
    <<: *node
    hostname: ottla-2
    environment:
      <<: *environment
      OTTLA_NODE_ID: "2"
      OTTLA_GRPC_ADVERTISED_LISTENERS: ottla-2:9093,localhost:9193
      OTTLA_ADVERTISED_LISTENERS: INTERNAL://ottla-2:9092,HOST://localhost:9192
    ports:
      - 127.0.0.1:9192:19092
      - 127.0.0.1:9193:9093
    volumes:
      - ottla-2:/data

  ottla-3:
    <<: *node
    hostname: ottla-3
    environment:
      <<: *environment
      OTTLA_NODE_ID: "3"
      OTTLA_GRPC_ADVERTISED_LISTENERS: ottla-3:9093,localhost:9293
      OTTLA_ADVERTISED_LISTENERS: INTERNAL://ottla-3:9092,HOST://localhost:9292
    ports:
      - 127.0.0.1:9292:19092
      - 127.0.0.1:9293:9093
    volumes:
      - ottla-3:/data

volumes:
  ottla-1:
  ottla-2:
  ottla-3:
