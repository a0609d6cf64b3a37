import assert from "node:assert/strict";
import fs from "node:fs";
import { createRequire } from "node:module";
import { test } from "node:test";
import { startCluster } from "gregor";
import { Kafka } from "kafkajs";
import { consume, produce } from "../test/client.js";
import { temporaryDirectory } from "./helpers.cjs";

// Replaces the launcher with a shell script.
function fakeLauncher(t, script) {
  process.env.GREGOR_BINARY = `${temporaryDirectory(t)}/launcher`;
  t.after(() => delete process.env.GREGOR_BINARY);
  if (script) fs.writeFileSync(process.env.GREGOR_BINARY, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
}

test("records survive restarts", async () => {
  const kafka = await startCluster();
  await kafka.createTopic("orders", { partitions: 1, configs: { "retention.ms": 2n ** 63n - 1n } });
  await produce(kafka.bootstrapServers, "orders", "kept");
  const node = kafka.node(1);
  assert.equal(node.address, kafka.bootstrapServers);
  await Promise.all([node.stop(), node.start(), node.kill(), node.start(), node.restart(), kafka.restart()]);
  assert.equal(String(await consume(kafka.bootstrapServers, "orders", 1)), "kept");

  await Promise.all([kafka[Symbol.asyncDispose](), kafka.close()]);
  await kafka.close();
  await assert.rejects(node.start(), /the cluster is closed/);
  assert.match(kafka.log(), /orders/);
});

test("each of several outstanding requests gets its own response", async () => {
  const kafka = await startCluster({ topics: new Set(["a"]) });
  const results = await Promise.allSettled([..."abbc"].map((name) => kafka.createTopic(name)).concat(kafka.close()));
  assert.deepEqual(results.map((r) => r.status), ["rejected", "fulfilled", "rejected", "fulfilled", "fulfilled"]);
});

test("errors name the bad value", async () => {
  await assert.rejects(startCluster({ settings: { "num.partitions": "many" } }), /num\.partitions.*many/);
  await assert.rejects(startCluster({ settings: new Map([["num.partitions", NaN]]) }), /num\.partitions.*NaN/);
  await assert.rejects(startCluster({ topcis: ["a"] }), /topcis/);
  await assert.rejects(startCluster(3), /options.*3/);
  const kafka = await startCluster();
  assert.throws(() => kafka.registryUrl, /registry: true/);
  assert.throws(() => kafka.node(0), /no node 0/);
  assert.throws(() => kafka.node(), /no node undefined/);
  await assert.rejects(kafka.createTopic("a b"), /a b/);
  await assert.rejects(kafka.createTopic(), /not undefined/);
  await kafka.close();
});

for (const [script, error] of [
  ["", /cannot run .*launcher: ENOENT/],
  ["echo broken >&2; exit 3", /status 3\nbroken/],
  ["read -r line; echo hello; exec sleep 600", /printed "hello"/],
]) {
  test(`a launcher that runs "${script}" causes an error`, async (t) => {
    fakeLauncher(t, script);
    await assert.rejects(startCluster(), error);
  });
}

test("a crash of the launcher fails all later requests", async (t) => {
  fakeLauncher(t, `read -r line; echo '{"logFile":""}'; read -r line; kill -9 $$`);
  const kafka = await startCluster();
  await assert.rejects(kafka.restart(), /ended with SIGKILL/);
  await assert.rejects(kafka.restart(), /ended with SIGKILL/);
  await kafka.close();
  assert.match(kafka.log(), /cannot read the log.*SIGKILL/);
});

test("a package for another platform causes an error", async (t) => {
  const manifest = createRequire(import.meta.url)("gregor/package.json");
  t.after(() => (manifest.os = ["linux"]));
  manifest.os = ["darwin"];
  await assert.rejects(startCluster(), /is for darwin\/\w+; install the one for linux\//);
});

test("a test chooses node IDs, listeners and security", async (t) => {
  const kafka = await startCluster({
    nodeIds: [0],
    listeners: ["PLAINTEXT", "SASL_SSL"],
    users: { alice: "pencil" },
    acls: ["alice describe topic:seen"],
    topics: ["seen", "hidden"],
  });
  t.after(() => kafka.close());
  assert.equal(kafka.node(0).address, kafka.listeners.PLAINTEXT);
  const admin = new Kafka({
    brokers: [kafka.listeners.SASL_SSL],
    ssl: { ca: fs.readFileSync(kafka.caFile, "utf8") },
    sasl: { mechanism: "scram-sha-256", username: "alice", password: "pencil" },
  }).admin();
  await admin.connect();
  const topics = await admin.listTopics();
  await admin.disconnect();
  assert.deepEqual(topics, ["seen"]);
  await assert.rejects(startCluster({ users: { alice: undefined } }), /password of user .alice. is undefined/);
});
