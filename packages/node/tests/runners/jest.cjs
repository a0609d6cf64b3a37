const globals = require("@jest/globals");
const { useCluster } = require("gregor/jest");

require("./scenarios.cjs")[process.env.SCENARIO]({
  ...globals,
  useCluster,
  fakeTimers: () => globals.jest.useFakeTimers(),
  realTimers: () => globals.jest.useRealTimers(),
  withTimeout: (timeout, body) => globals.test("times out", body, timeout),
  concurrently: (declare) => globals.describe("concurrent", () => declare(globals.test.concurrent)),
});
