# The registry and the console, without any variable.
services:
  broker:
    image: gregor
    command: gregor serve --dev
    ports: ["9092:9092", "8081:8081", "9080:9080"]
x-test:
  clients: [{host: "localhost:9092"}]
  dev: true
