import { useCluster } from "gregor/vitest";
import { expect, test } from "vitest";
import { consume, produce } from "./client.js";

const kafka = useCluster({ nodes: 3, topics: { orders: { partitions: 1, replicas: 3 } } });

test("orders survive the crash of a node", async () => {
  await produce(kafka.bootstrapServers, "orders", "before");
  await kafka.node(1).kill();
  await produce(kafka.bootstrapServers, "orders", "after");
  await kafka.node(1).start();
  const values = await consume(kafka.bootstrapServers, "orders", 2);
  expect(values.map(String)).toEqual(["before", "after"]);
});
