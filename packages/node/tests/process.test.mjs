import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { test } from "node:test";
import { Worker } from "node:worker_threads";
import { startCluster } from "gregor";
import { awaitCleanup, leftovers, runNode, temporaryDirectory } from "./helpers.cjs";

const withCluster = (body) => `require("gregor").startCluster().then((kafka) => { ${body} })`;

test("a forgotten cluster neither keeps Node.js alive nor outlives it", async (t) => {
  const { dir, result } = runNode(t, ["-e", withCluster(`kafka.restart().then(() => console.log("restarted"))`)]);
  assert.deepEqual(await result, { status: 0, output: "restarted\n" });
  await awaitCleanup(dir);
});

test("a child process does not delay close", async (t) => {
  const kafka = await startCluster();
  const child = spawn("cat");
  t.after(() => child.kill());
  await kafka.close();
  assert.equal(child.exitCode, null);
});

test("a cluster ends with its worker thread", async (t) => {
  const dir = temporaryDirectory(t);
  const script = withCluster(`setInterval(() => {}, 1000); require("node:worker_threads").parentPort.postMessage(0)`);
  const worker = new Worker(script, { eval: true, env: { ...process.env, TMPDIR: dir } });
  await once(worker, "message");
  const running = leftovers(dir);
  await worker.terminate();
  assert.ok(running.length > 1);
  await awaitCleanup(dir);
});

test("npx returns the exit status of gregor", () => {
  const { status, stderr } = spawnSync("npx", ["--offline", "--no-install", "gregor", "nonsense"], { encoding: "utf8" });
  assert.match(stderr, /nonsense/);
  assert.equal(status, 2);
});

test("the gregor command receives signals", async () => {
  const server = spawn("node_modules/.bin/gregor", ["serve", "--ephemeral", "--ready-file", "-", "--exit-on-stdin-close"]);
  await once(server.stdout, "data");
  server.kill("SIGTERM");
  assert.deepEqual(await once(server, "exit"), [0, null]);
});
