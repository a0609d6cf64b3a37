"use strict";

const { after, before, beforeEach } = require("node:test");
const { Fixture, hookTimeoutMs } = require("./fixture.js");

/** @typedef {import("node:test").TestContext & {error?: Error | null}} TestContext */

/** @type {typeof import("../types/runner.js").useCluster} */
function useCluster(options) {
  const fixture = new Fixture(options);
  const hookOptions = { timeout: hookTimeoutMs };
  /** @type {Set<TestContext>} */
  const running = new Set();

  before(() => fixture.beginBlock(), hookOptions);
  beforeEach((context) => {
    const test = /** @type {TestContext} */ (context);
    const subtest = [...running].some((parent) => test.fullName.startsWith(`${parent.fullName} > `));
    running.add(test);
    // The signal fires however the test ends, whereas a hook is skipped after another hook has failed.
    test.signal.addEventListener("abort", () => {
      running.delete(test);
      fixture.endTest(test);
      const report = test.error && fixture.report(test);
      if (report) report.split("\n").forEach((line) => test.diagnostic(line));
    });
    return fixture.beginTest(test, subtest);
  }, hookOptions);
  // Hooks run in the order of their declaration, so this one is declared after the user's.
  void Promise.resolve().then(() => after(() => fixture.close(), hookOptions));
  return fixture.cluster;
}

module.exports = { useCluster };
