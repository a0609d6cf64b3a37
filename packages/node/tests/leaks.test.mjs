import assert from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import { describe, test } from "node:test";
import { useCluster } from "gregor/node-test";
import { consume, produce } from "../test/client.js";
import { leftovers } from "./helpers.cjs";

process.env.TMPDIR = fs.mkdtempSync(`${os.tmpdir()}/leaks-`);

function freshClusters(count) {
  describe(`${count} tests with a fresh cluster each`, () => {
    const kafka = useCluster({ topics: ["orders"] });
    for (let i = 0; i < count; i++) {
      test(`record ${i}`, async () => {
        await produce(kafka.bootstrapServers, "orders", `${i}`);
        assert.equal(String(await consume(kafka.bootstrapServers, "orders", 1)), `${i}`);
      });
    }
  });
}

const usage = () => ({ descriptors: fs.readdirSync("/proc/self/fd").length, threads: fs.readdirSync("/proc/self/task").length });
let before;

freshClusters(1); // Node.js keeps some descriptors and threads after their first use
test("the first test leaves no process or directory", () => {
  assert.deepEqual(leftovers(os.tmpdir()), []);
  before = usage();
});
freshClusters(process.env.LONG ? 200 : 20);
test("the other tests leak nothing", () => {
  assert.deepEqual(leftovers(os.tmpdir()), []);
  assert.deepEqual(usage(), before);
});
