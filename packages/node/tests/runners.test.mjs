import assert from "node:assert/strict";
import fs from "node:fs";
import { describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { useCluster } from "gregor/node-test";
import { awaitCleanup, leftovers, runNode } from "./helpers.cjs";

const vitest = ["node_modules/vitest/vitest.mjs", "run", "--maxWorkers=2", "--testTimeout=120000", "--hookTimeout=120000"];
const jestConfig = JSON.stringify({ testRegex: "spec\\.cjs$", transform: {}, testTimeout: 120_000, maxWorkers: 2 });

for (const [name, source, command] of [
  ["Vitest with processes", "vitest.mjs", [...vitest, "--pool=forks"]],
  ["Vitest with threads", "vitest.mjs", [...vitest, "--pool=threads"]],
  ["Jest", "jest.cjs", ["node_modules/jest/bin/jest.js", "--config", jestConfig]],
  ["node:test", "node.mjs", ["--test", "--test-concurrency=2", "--test-reporter=spec"]],
]) {
  const files = [1, 2].map((i) => `tests/runners/${source.replace(".", `${i}.spec.`)}`);
  for (const file of files) fs.copyFileSync(`tests/runners/${source}`, file);

  test(`${name}: passing tests in parallel workers are isolated and silent`, async (t) => {
    const { dir, result } = runNode(t, [...command, ...files], { SCENARIO: "passing" });
    const { status, output } = await result;
    assert.equal(status, 0, output);
    assert.doesNotMatch(output, /gregor log|INFO/);
    assert.equal(new Set(fs.readFileSync(`${dir}/ids`, "utf8").trim().split("\n")).size, 4);
    assert.deepEqual(leftovers(dir), []);
  });

  test(`${name}: failed tests show the log`, async (t) => {
    const { dir, result } = runNode(t, [...command, files[0]], { SCENARIO: "failing" });
    const { status, output } = await result;
    assert.equal(status, 1, output);
    for (const topic of ["fresh", "closed", "timeout", "hook", "concurrent"]) assert.match(output, RegExp(`topic-${topic}`));
    assert.match(output, /gregor log \(last 200 of 300 lines\)/);
    assert.doesNotMatch(output, /topic-passed/);
    assert.match(output, /gregor: .*num\.partitions.*many/);
    assert.match(output, /gregor: concurrent tests need/);
    assert.deepEqual(leftovers(dir), []);
  });

  for (const [victim, sign] of [["the runner", 1], ["its process group", -1]]) {
    test(`${name}: no cluster outlives SIGKILL of ${victim}`, async (t) => {
      const { dir, child } = runNode(t, [...command, ...files], { SCENARIO: "hanging" });
      const startedWorkers = () => fs.statSync(`${dir}/started`, { throwIfNoEntry: false })?.size;
      while (startedWorkers() !== files.length && (child.exitCode ?? child.signalCode) === null) await sleep(50);
      assert.ok(leftovers(dir).length > 1);
      process.kill(sign * child.pid, "SIGKILL");
      t.after(() => killGroup(child.pid)); // a runner's workers can outlive it
      await awaitCleanup(dir);
    });
  }
}

function killGroup(id) {
  try {
    process.kill(-id, "SIGKILL");
  } catch (error) {
    assert.equal(error.code, "ESRCH");
  }
}

describe("node:test", () => {
  const kafka = useCluster();
  test("a subtest uses the cluster of its parent", async (t) => {
    const id = kafka.clusterId;
    await t.test("subtest", () => assert.equal(kafka.clusterId, id));
    t.after(() => kafka.createTopic("still-running"));
  });
});
