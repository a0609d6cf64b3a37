# One gregor node for development. Clients connect to localhost:9092 from the host, and to kafka:19092 from other
# containers. The schema registry has port 8081. The second command prints a link to the web console, on port 9080.
#
#   docker compose -f deploy/compose.yaml up --wait
#   docker compose -f deploy/compose.yaml exec kafka gregor console --link --data /var/lib/kafka/data
#
# Compose builds the image from this clone. Set GREGOR_TAG to use an image that is already loaded.
# On a host without IPv6, set GREGOR_LOOPBACK=127.0.0.1.
# compose.cluster.yaml has three nodes, and docs/container.md#environment-variables explains the variables.
name: gregor

services:
  kafka:
    image: gregor:${GREGOR_TAG:-local}
    build: ..
    command: gregor serve --dev
    read_only: true
    restart: unless-stopped
    stop_grace_period: 30s
    ports:
      # The listeners have no authentication, so the ports are published only on the two addresses of localhost.
      - "127.0.0.1:9092:9092"
      - "${GREGOR_LOOPBACK:-[::1]}:9092:9092"
      - "127.0.0.1:8081:8081"
      - "${GREGOR_LOOPBACK:-[::1]}:8081:8081"
      - "127.0.0.1:9080:9080"
      - "${GREGOR_LOOPBACK:-[::1]}:9080:9080"
    volumes:
      - data:/var/lib/kafka/data
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka:9093
      KAFKA_LISTENERS: HOST://:9092,INTERNAL://:19092,CONTROLLER://:9093
      KAFKA_ADVERTISED_LISTENERS: HOST://localhost:9092,INTERNAL://kafka:19092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: HOST:PLAINTEXT,INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER

volumes:
  data:
