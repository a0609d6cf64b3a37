// KafkaJS's producer or consumer with default settings. See program in programs.go for the interface. It ignores the codecs.
const { readFileSync } = require("node:fs");
const { createInterface } = require("node:readline");
const { setTimeout: sleep } = require("node:timers/promises");

// The module is found through NODE_PATH. The variable keeps the type checker from looking for it.
const kafkaJS = "kafkajs";
const { Kafka, logLevel } = require(kafkaJS);

const [servers, ca, eventsFile, ...settings] = process.argv.slice(2);
const events = readFileSync(eventsFile, "utf8").trimEnd().split("\n");
const numbers = Object.fromEntries(settings.map((s) => [s.split("=")[0], Number(s.split("=")[1])]));
const kafka = new Kafka({ ...numbers, brokers: servers.split(","), ssl: ca ? { ca: readFileSync(ca) } : false, logLevel: logLevel.NOTHING });

/** @returns {number} */
function micros() {
  return Math.round(1000 * (performance.timeOrigin + performance.now()));
}

/**
 * Sends the records that are due, and waits for their acknowledgment, as KafkaJS has no buffer of its own.
 * @param {string} topic
 * @param {number} partitions
 * @param {number} rate
 * @param {number} count
 */
async function produce(topic, partitions, rate, count) {
  const batchMax = 1000;
  const producer = kafka.producer();
  await producer.connect();
  const began = micros();
  for (let i = 0; i < count; await sleep(5)) {
    const messages = [];
    for (; i < count && messages.length < batchMax; i++) {
      const due = began + Math.floor((i * 1e6) / rate);
      if (due > micros()) break;
      messages.push({ due, partition: i % partitions, value: `{"due":${due},${events[i % events.length]}` });
    }
    if (messages.length === 0) continue;
    try {
      await producer.send({ topic, messages });
      console.log(messages.map((m) => `produced ${topic} ${m.partition} ${micros() - m.due}`).join("\n"));
    } catch (e) {
      console.log(`error ${e}`);
    }
  }
}

/**
 * @param {string} groupId
 * @param {string[]} topics
 */
async function consume(groupId, topics) {
  const consumer = kafka.consumer({ groupId });
  await consumer.subscribe({ topics });
  /** @param {{batch: {topic: string, partition: number, messages: {value: Buffer}[]}}} payload */
  const eachBatch = async ({ batch }) => {
    const latencies = batch.messages.map((m) => micros() - Number(m.value.toString("ascii", 7, 23)));
    console.log(latencies.map((latency) => `consumed ${batch.topic} ${batch.partition} ${latency}`).join("\n"));
  };
  await consumer.run({ eachBatch });
}

createInterface({ input: process.stdin })
  .on("line", (line) => {
    const words = line.split(" ");
    void (words[0] === "consume" ? consume(words[1], words[2].split(",")) : produce(words[1], Number(words[2]), Number(words[3]), Number(words[4])));
  })
  .on("close", () => process.exit(0));
