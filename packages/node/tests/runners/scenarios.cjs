// The test files that runners.test.mjs gives to every runner. Some of these tests must fail.
const assert = require("node:assert/strict");
const fs = require("node:fs");
const os = require("node:os");
const { setTimeout: sleep } = require("node:timers/promises");

exports.passing = ({ useCluster, describe, test, beforeAll, afterAll, beforeEach, afterEach, fakeTimers, realTimers }) => {
  const shared = useCluster({ shared: true });
  afterAll(() => assert.rejects(shared.createTopic("all"), /exists/));

  let fresh;
  describe("fresh", () => {
    beforeAll(() => void fakeTimers());
    afterAll(() => void realTimers());
    fresh = useCluster();
    assert.throws(() => fresh.bootstrapServers, /not running/);
    beforeAll(() => shared.createTopic("all"));
    beforeEach(() => fresh.createTopic("before"));
    afterEach(() => fresh.createTopic("after"));
    for (const name of ["first", "second"]) {
      test(name, async () => {
        await fresh.createTopic("orders");
        await assert.rejects(shared.createTopic("all"), /exists/);
        fs.appendFileSync(`${os.tmpdir()}/ids`, `${fresh.clusterId}\n`);
      });
    }
  });
  test("the end of a block closes its cluster", () => assert.throws(() => fresh.clusterId, /not running/));
};

exports.failing = ({ useCluster, describe, test, beforeEach, afterEach, concurrently, withTimeout }) => {
  // The output quotes source lines, so the names of these topics are computed. Stopping flushes the log.
  const create = (kafka, name) => kafka.createTopic(`topic-${name}`).then(() => kafka.node(1).stop());
  const fail = (kafka, name) => create(kafka, name).then(() => assert.fail("on purpose"));

  describe("shared", () => {
    const kafka = useCluster({ shared: true });
    test("passes", () => create(kafka, "passed"));
    test("fails", () => {
      const [dir] = fs.readdirSync(os.tmpdir()).filter((name) => name.startsWith("gregor"));
      fs.appendFileSync(`${os.tmpdir()}/${dir}/gregor.log`, "filler\n".repeat(300));
      assert.fail("on purpose");
    });
  });
  describe("fresh", () => {
    const kafka = useCluster();
    test("fails", () => fail(kafka, "fresh"));
    test("fails after close", () => fail(kafka, "closed").finally(() => kafka.close()));
  });
  describe("timeout", () => {
    const kafka = useCluster();
    beforeEach(() => create(kafka, "timeout"));
    withTimeout(10, () => sleep(1000));
  });
  describe("hook", () => {
    const kafka = useCluster();
    afterEach(() => fail(kafka, "hook"));
    test("has a failing hook", () => assert.ok(kafka.clusterId));
  });
  describe("setting", () => {
    const kafka = useCluster({ settings: { "num.partitions": "MANY".toLowerCase() } });
    test("has a bad setting", () => assert.ok(kafka.clusterId));
  });
  for (const shared of [true, false]) {
    concurrently((test) => {
      const kafka = useCluster({ shared });
      test("passes", () => assert.ok(kafka.clusterId));
      test("fails", () => fail(kafka, "concurrent"));
    });
  }
};

exports.hanging = ({ useCluster, test }) => {
  useCluster();
  test("waits to be killed", async () => {
    fs.appendFileSync(`${os.tmpdir()}/started`, ".");
    await sleep(100_000);
  });
};
