import { SchemaRegistry, SchemaType } from "@kafkajs/confluent-schema-registry";
import { useCluster } from "gregor/vitest";
import { expect, test } from "vitest";
import { consume, produce } from "./client.js";

const kafka = useCluster({ topics: ["orders"], registry: true });
const schema = JSON.stringify({ type: "record", name: "Order", fields: [{ name: "item", type: "string" }] });

test("an Avro order arrives", async () => {
  const writer = new SchemaRegistry({ host: kafka.registryUrl });
  const { id } = await writer.register({ type: SchemaType.AVRO, schema }, { subject: "orders-value" });
  await produce(kafka.bootstrapServers, "orders", await writer.encode(id, { item: "coffee" }));

  const [value] = await consume(kafka.bootstrapServers, "orders", 1);
  const reader = new SchemaRegistry({ host: kafka.registryUrl });
  expect(await reader.decode(value)).toEqual({ item: "coffee" });
});
