"use strict";

const { Cluster } = require("./cluster.js");
const { Launcher, checkOptions } = require("./launcher.js");

/** Longer than the launcher's limits for closing one cluster and starting the next, so that its errors are shown. */
const hookTimeoutMs = 150_000;
const reportLinesMax = 200;
const concurrencyMessage = "gregor: concurrent tests need { shared: true }, or startCluster() in each test";

/**
 * The part of useCluster that is the same for all test runners.
 *
 * A test's cluster is closed when the next test begins or the block ends. The user's hooks can therefore disconnect
 * their clients, in whichever order the runner calls hooks.
 */
class Fixture {
  cluster = new Cluster(() => this.#current());
  #options;
  #shared;
  /** @type {Launcher | undefined} */
  #launcher;
  /** @type {object | undefined} The running test, unless the cluster is shared. */
  #owner;
  /** @type {WeakMap<object, number>} The size of the log when each test began. */
  #logSizes = new WeakMap();

  /** @param {import("../types/runner.js").UseClusterOptions} [options] */
  constructor(options = {}) {
    checkOptions(options);
    const { shared = false, ...clusterOptions } = options;
    this.#shared = shared;
    this.#options = clusterOptions;
  }

  /** @returns {Promise<void>} */
  async beginBlock() {
    if (this.#shared) this.#launcher = await Launcher.start(this.#options);
  }

  /**
   * @param {object} test
   * @param {boolean} [subtest] Whether the test uses the cluster of a running parent.
   * @returns {Promise<void>}
   */
  async beginTest(test, subtest = false) {
    if (this.#shared || subtest) {
      this.#logSizes.set(test, this.#launcher?.logSize() ?? 0);
      return;
    }
    if (this.#owner) throw new Error(concurrencyMessage);
    this.#owner = test;
    await this.close();
    this.#launcher = await Launcher.start(this.#options);
  }

  /** @param {object} test */
  endTest(test) {
    if (this.#owner === test) this.#owner = undefined;
  }

  /**
   * Returns the end of what the cluster logged during a test, or of the whole log if that is nothing.
   * @param {object} test
   * @returns {string} Empty if no cluster has started.
   */
  report(test) {
    if (!this.#launcher) return "";
    const log = this.#launcher.log();
    const start = this.#logSizes.get(test) ?? 0;
    const lines = log.toString("utf8", start < log.length ? start : 0).trimEnd().split("\n");
    const extent = lines.length > reportLinesMax ? ` (last ${reportLinesMax} of ${lines.length} lines)` : "";
    return [`gregor log${extent}:`, ...lines.slice(-reportLinesMax)].join("\n");
  }

  /** @returns {Promise<void>} */
  async close() {
    const launcher = this.#launcher;
    this.#launcher = undefined;
    await launcher?.close();
  }

  /** @returns {Launcher} */
  #current() {
    if (this.#launcher) return this.#launcher;
    const advice = this.#shared
      ? "use it in tests, or in hooks that follow useCluster() in the same describe block"
      : "use it in tests, or in beforeEach hooks that follow useCluster(); other hooks need { shared: true }";
    throw new Error(`gregor: the cluster is not running; ${advice}`);
  }
}

module.exports = { Fixture, concurrencyMessage, hookTimeoutMs };
