# The example "Publish another port" of docs/container.md.
services:
  kafka:
    image: gregor
    ports: ["127.0.0.1:29092:29092", "[::1]:29092:29092"]
    environment:
      KAFKA_LISTENERS: PLAINTEXT://:9092,HOST://:29092
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://localhost:9092,HOST://localhost:29092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,HOST:PLAINTEXT
      KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: 0
    healthcheck:
      test: ["CMD", "gregor", "topics", "list"]
x-test:
  clients: [{host: "localhost:29092"}]
