services:
  kafka:
    image: gregor
    environment:
      KAFKA_CFG_NODE_ID: 1
    configs:
      - {source: script, target: /docker-entrypoint-initdb.d/broken.sh}
configs:
  script:
    content: exit 3
x-test:
  errors: [broken.sh has failed with exit code 3]
