# The node creates topics from a file. A service that waits for its health check finds them.
services:
  kafka:
    image: gregor
    environment:
      GREGOR_APPLY: /kafka.yaml
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@localhost:9093
      KAFKA_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka:9092
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_AUTO_CREATE_TOPICS_ENABLE: "false"
    configs:
      - {source: topics, target: /kafka.yaml}
  application:
    image: gregor
    depends_on:
      kafka: {condition: service_healthy}
    command: [gregor, topics, describe, orders, -b, "kafka:9092"]
configs:
  topics:
    content: "topics: {orders: {partitions: 6}, payments: {partitions: 2}}"
x-test:
  clients: [{network: "kafka:9092"}]
  jobs: [application]
  topics: {orders: 6, payments: 2}
