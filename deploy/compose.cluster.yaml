# Three gregor nodes, each a broker and a controller. Topics have three replicas, and stay writable while one node is
# down. Clients connect to localhost:9092, 9094 or 9096 from the host, and to kafka-N:19092 from other containers.
#
#   docker compose -f deploy/compose.cluster.yaml up --wait
#
# Compose builds the image from this clone. Set GREGOR_TAG to use an image that is already loaded.
# On a host without IPv6, set GREGOR_LOOPBACK=127.0.0.1.
name: gregor-cluster

x-node: &node
  image: gregor:${GREGOR_TAG:-local}
  read_only: true
  restart: unless-stopped
  stop_grace_period: 30s

x-environment: &environment
  CLUSTER_ID: ${CLUSTER_ID:-Z3JlZ29yLWNvbXBvc2UtMw}
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka-1:9093,2@kafka-2:9093,3@kafka-3:9093
  KAFKA_LISTENERS: HOST://:9092,INTERNAL://:19092,CONTROLLER://:9093
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: HOST:PLAINTEXT,INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT
  KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: 0

# The listeners have no authentication, so the ports are published only on the two addresses of localhost.
services:
  kafka-1:
    <<: *node
    build: .. # only here, because concurrent builds of one tag conflict
    ports: ["127.0.0.1:9092:9092", "${GREGOR_LOOPBACK:-[::1]}:9092:9092"]
    volumes: ["data-1:/var/lib/kafka/data"]
    environment:
      <<: *environment
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: HOST://localhost:9092,INTERNAL://kafka-1:19092
  kafka-2:
    <<: *node
    pull_policy: never
    ports: ["127.0.0.1:9094:9092", "${GREGOR_LOOPBACK:-[::1]}:9094:9092"]
    volumes: ["data-2:/var/lib/kafka/data"]
    environment:
      <<: *environment
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: HOST://localhost:9094,INTERNAL://kafka-2:19092
  kafka-3:
    <<: *node
    pull_policy: never
    ports: ["127.0.0.1:9096:9092", "${GREGOR_LOOPBACK:-[::1]}:9096:9092"]
    volumes: ["data-3:/var/lib/kafka/data"]
    environment:
      <<: *environment
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: HOST://localhost:9096,INTERNAL://kafka-3:19092

volumes:
  data-1:
  data-2:
  data-3:
