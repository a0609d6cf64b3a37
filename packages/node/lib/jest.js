"use strict";

const { afterAll, afterEach, beforeAll, beforeEach } = require("@jest/globals"); // provided by Jest's module loader
const { Fixture, concurrencyMessage, hookTimeoutMs } = require("./fixture.js");

/** @import { Circus } from "@jest/types" */

/** @type {typeof import("../types/runner.js").useCluster} */
function useCluster(options) {
  const fixture = new Fixture(options);
  const state = runnerState();
  const block = state.currentDescribeBlock;
  const currentTest = () => /** @type {Circus.TestEntry} */ (state.currentlyRunningTest);

  /** @param {Circus.TestEntry} test */
  function endTest(test) {
    fixture.endTest(test);
    const report = test.errors.length > 0 && fixture.report(test);
    if (report) test.errors.push(Object.assign(new Error(report), { stack: report }));
  }

  afterEach(() => endTest(currentTest()));
  afterAll(() => {
    concurrentTests(block).forEach(endTest); // Jest runs neither beforeEach nor afterEach for these
    return fixture.close();
  }, hookTimeoutMs);
  // Jest runs hooks in the order of their declaration, but these two must follow the user's.
  const teardown = block.hooks.splice(-2);
  void Promise.resolve().then(() => block.hooks.push(...teardown));
  beforeAll(() => {
    if (!options?.shared && concurrentTests(block).length > 0) throw new Error(concurrencyMessage);
    return fixture.beginBlock();
  }, hookTimeoutMs);
  beforeEach(() => fixture.beginTest(currentTest()), hookTimeoutMs);
  return fixture.cluster;
}

/**
 * Returns the state of Jest's runner. Jest does not tell hooks whether a test has failed. It passes this state to test
 * environments, but a file has only one environment, which is the user's choice.
 * @returns {Circus.State}
 */
function runnerState() {
  const key = Object.getOwnPropertySymbols(globalThis).find((symbol) => symbol.description === "JEST_STATE_SYMBOL");
  if (!key) throw new Error("gregor: useCluster() needs Jest's default runner, jest-circus; use startCluster() instead");
  return Reflect.get(globalThis, key);
}

/**
 * @param {Circus.DescribeBlock | Circus.TestEntry} entry
 * @returns {Circus.TestEntry[]}
 */
function concurrentTests(entry) {
  if (entry.type === "describeBlock") return entry.children.flatMap(concurrentTests);
  return entry.concurrent ? [entry] : [];
}

module.exports = { useCluster };
