import { useCluster } from "gregor/vitest";
import { expect, test } from "vitest";
import { consume, produce } from "./client.js";

const kafka = useCluster({ topics: ["orders"] });

test("an order arrives", async () => {
  await produce(kafka.bootstrapServers, "orders", "two coffees");
  const [value] = await consume(kafka.bootstrapServers, "orders", 1);
  expect(value.toString()).toBe("two coffees");
});
