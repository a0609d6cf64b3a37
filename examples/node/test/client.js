import { randomUUID } from "node:crypto";
import { Kafka, logLevel } from "kafkajs";

function client(bootstrapServers) {
  return new Kafka({ brokers: bootstrapServers.split(","), logLevel: logLevel.NOTHING, retry: { retries: 10 } });
}

export async function produce(bootstrapServers, topic, value) {
  const producer = client(bootstrapServers).producer();
  try {
    await producer.connect();
    await producer.send({ topic, messages: [{ value }] });
  } finally {
    await producer.disconnect();
  }
}

// Returns the first values of a topic, as buffers.
export async function consume(bootstrapServers, topic, count) {
  // disconnect() waits for the current fetch, which by default takes five seconds.
  const consumer = client(bootstrapServers).consumer({ groupId: randomUUID(), maxWaitTimeInMs: 100 });
  try {
    await consumer.connect();
    await consumer.subscribe({ topic, fromBeginning: true });
    return await new Promise((resolve, reject) => {
      const values = [];
      const eachMessage = async ({ message }) => {
        values.push(message.value);
        if (values.length === count) resolve([...values]);
      };
      consumer.run({ eachMessage }).catch(reject);
    });
  } finally {
    await consumer.disconnect();
  }
}
