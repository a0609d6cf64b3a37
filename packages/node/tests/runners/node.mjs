import * as node from "node:test";
import { useCluster } from "gregor/node-test";
import scenarios from "./scenarios.cjs";

scenarios[process.env.SCENARIO]({
  ...node,
  useCluster,
  beforeAll: node.before,
  afterAll: node.after,
  fakeTimers: () => node.mock.timers.enable(),
  realTimers: () => node.mock.timers.reset(),
  withTimeout: (timeout, body) => node.test("times out", { timeout }, body),
  concurrently: (declare) => node.describe("concurrent", { concurrency: true }, () => declare(node.test)),
});
