import { useCluster } from "gregor/vitest";
import * as vitest from "vitest";
import scenarios from "./scenarios.cjs";

scenarios[process.env.SCENARIO]({
  ...vitest,
  useCluster,
  fakeTimers: () => vitest.vi.useFakeTimers(),
  realTimers: () => vitest.vi.useRealTimers(),
  withTimeout: (timeout, body) => vitest.test("times out", body, timeout),
  concurrently: (declare) => vitest.describe("concurrent", () => declare(vitest.test.concurrent)),
});
