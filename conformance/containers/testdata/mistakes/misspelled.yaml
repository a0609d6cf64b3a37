services:
  kafka:
    image: gregor
    environment:
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka:9092
      KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: 0
      KAFKA_NUM_PARTITONS: 3
      KAFKA_CFG_MESSAGE_MAX_BYTE: 1
x-test:
  clients: [{network: "kafka:9092"}]
  warnings: [KAFKA_NUM_PARTITONS, KAFKA_CFG_MESSAGE_MAX_BYTE]
