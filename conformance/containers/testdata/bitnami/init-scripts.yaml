# Init scripts: one changes the configuration, and one creates a topic in the background.
services:
  kafka:
    image: gregor
    environment:
      KAFKA_CFG_NODE_ID: 1
      KAFKA_CFG_PROCESS_ROLES: controller,broker
      KAFKA_CFG_CONTROLLER_QUORUM_VOTERS: 1@localhost:9093
      KAFKA_CFG_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093
      KAFKA_CFG_ADVERTISED_LISTENERS: PLAINTEXT://kafka:9092
      KAFKA_CFG_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CFG_GROUP_INITIAL_REBALANCE_DELAY_MS: 0
    configs:
      - {source: settings, target: /docker-entrypoint-initdb.d/1-settings.sh}
      - {source: topics, target: /docker-entrypoint-initdb.d/2-topics.sh}
configs:
  settings:
    content: echo num.partitions=7 >> /opt/bitnami/kafka/config/server.properties
  topics:
    content: kafka-topics.sh --bootstrap-server localhost:9092 --create --topic orders --partitions 3 &
x-test:
  clients: [{network: "kafka:9092"}]
  configs: {num.partitions: "7"}
  topics: {orders: 3}
