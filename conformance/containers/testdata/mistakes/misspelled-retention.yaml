services:
  kafka:
    image: gregor
    environment:
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka:9092
      KAFKA_CFG_LOG_RETENTION_HOUR: 1
x-test:
  errors: [KAFKA_CFG_LOG_RETENTION_HOUR]
