// The clients of KafkaJS for the suite libraries. clients.go describes the commands and the reports.
//
// usage: node nodeclients.js BROKERS
"use strict";

const readline = require("node:readline");
const { setTimeout: sleep } = require("node:timers/promises");
const { Kafka, logLevel, Partitioners } = require("kafkajs");

const PARTITIONS = 3;
const INTERVAL_MS = 300;
const { SCRAM_USER: username, SCRAM_PASSWORD: password = "" } = process.env;
/** @type {import("kafkajs").SASLOptions | undefined} */
const sasl = username ? { mechanism: "scram-sha-256", username, password } : undefined;
let paused = false;

class Client {
  /**
   * @param {string} role
   * @param {string} name
   * @param {string[]} topics
   */
  constructor(role, name, topics) {
    this.role = role;
    this.name = name;
    this.topics = topics;
    this.sequence = 0;
    this.kafka = new Kafka({ clientId: name, brokers: process.argv[2].split(","), logLevel: logLevel.NOTHING, sasl });
  }

  /**
   * @param {string} event
   * @param {...unknown} details
   */
  report(event, ...details) {
    console.log(event, this.name, details.map(String).join(" ").replaceAll("\n", " "));
  }

  async supervise() {
    const consumes = ["consume", "rack", "committed", "latest"].includes(this.role);
    for (;;) {
      await (consumes ? this.consume() : this.produce()).catch((error) => this.report("crashed", error));
      await sleep(1000);
    }
  }

  async nextValue() {
    await sleep(INTERVAL_MS);
    while (paused) {
      this.report("paused");
      await sleep(INTERVAL_MS);
    }
    return `${this.name}:${++this.sequence}`;
  }

  async produce() {
    const transacts = this.role === "transact";
    const producer = this.kafka.producer({
      createPartitioner: Partitioners.DefaultPartitioner,
      idempotent: this.role !== "produce",
      ...(transacts ? { transactionalId: this.name, maxInFlightRequests: 1 } : {}),
    });
    try {
      await producer.connect();
      for (;;) {
        const value = await this.nextValue();
        await (transacts ? this.transact(producer, value) : this.send(producer, value));
      }
    } finally {
      await producer.disconnect();
    }
  }

  /**
   * @param {import("kafkajs").Producer} producer
   * @param {string} value
   */
  async send(producer, value) {
    try {
      await producer.send({ topic: this.topics[0], messages: [{ partition: this.sequence % PARTITIONS, value }] });
      this.report("acked", value);
    } catch (error) {
      this.report("failed", error);
    }
  }

  /**
   * @param {import("kafkajs").Producer} producer
   * @param {string} value
   */
  async transact(producer, value) {
    const transaction = await producer.transaction();
    try {
      for (let partition = 0; partition < PARTITIONS; partition++) {
        await transaction.send({ topic: this.topics[0], messages: [{ partition, value }] });
      }
      if (this.sequence % 2 === 0) {
        this.report("committing", value);
        await transaction.commit();
        this.report("acked", value);
        return;
      }
    } catch (error) {
      this.report("failed", error);
    }
    await transaction.abort();
  }

  // read_committed is the default. KafkaJS restarts a consumer by itself after a retriable error.
  async consume() {
    const consumer = this.kafka.consumer({ groupId: this.name, ...(this.role === "rack" ? { rackId: "rack3" } : {}) });
    const crash = new Promise((resolve) => {
      consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || resolve(payload.error));
    });
    try {
      await consumer.connect();
      await consumer.subscribe({ topics: this.topics, fromBeginning: this.role !== "latest" });
      await consumer.run({
        eachMessage: async ({ topic, partition, message }) => this.report("read", topic, partition, message.offset, message.value),
      });
      throw await crash;
    } finally {
      await consumer.disconnect();
    }
  }
}

readline.createInterface({ input: process.stdin }).on("line", (line) => {
  const [command, name, topics] = line.split(" ");
  if (name === undefined) {
    paused = command === "pause";
  } else {
    new Client(command, name, topics.split(",")).supervise();
  }
});
