"use strict";

const { inspect } = require("node:util");

/** @import * as api from "../types/index.js" */

/** @type {typeof Symbol.asyncDispose} Jest 29 hides this symbol, and compilers then look for the registered one. */
const asyncDispose = Symbol.asyncDispose ?? Symbol.for("Symbol.asyncDispose");

/**
 * The public API of a cluster. types/index.d.ts documents it.
 * @implements {api.Cluster}
 */
class Cluster {
  #launcher;

  /** @param {() => import("./launcher.js").Launcher} launcher Returns the current launcher, which may differ by test. */
  constructor(launcher) {
    this.#launcher = launcher;
  }

  /** @returns {string} */
  get bootstrapServers() {
    return this.#launcher().ready.bootstrapServers;
  }

  /** @returns {string} */
  get registryUrl() {
    const url = this.#launcher().ready.registryUrl;
    if (!url) throw new Error("gregor: the schema registry is off; start the cluster with { registry: true }");
    return url;
  }

  /** @returns {string} */
  get clusterId() {
    return this.#launcher().ready.clusterId;
  }

  /** @returns {Record<string, string>} */
  get listeners() {
    return { ...this.#launcher().ready.listeners };
  }

  /** @returns {string} */
  get caFile() {
    return this.#tlsFile("caFile");
  }

  /** @returns {string} */
  get clientCertFile() {
    return this.#tlsFile("clientCertFile");
  }

  /**
   * @param {"caFile" | "clientCertFile"} field
   * @returns {string}
   */
  #tlsFile(field) {
    const path = this.#launcher().ready[field];
    if (!path) throw new Error("gregor: the cluster has created no certificates; start it with { tls: true }");
    return path;
  }

  /**
   * @param {string} name
   * @param {api.TopicOptions} [options]
   * @returns {Promise<void>}
   */
  async createTopic(name, options = {}) {
    if (typeof name !== "string") throw new TypeError(`gregor: a topic name must be a string, not ${inspect(name)}`);
    await this.#launcher().request({ action: "createTopics", topics: { [name]: options } });
  }

  /**
   * @param {number} id
   * @returns {api.ClusterNode}
   */
  node(id) {
    const launcher = this.#launcher();
    const { nodes } = launcher.ready;
    const address = nodes.find((node) => node.nodeId === id)?.address;
    if (!address) {
      const ids = nodes.map((node) => node.nodeId).join(", ");
      throw new RangeError(`gregor: there is no node ${inspect(id)}; the node IDs are ${ids}`);
    }
    /** @type {(action: string) => () => Promise<void>} */
    const method = (action) => async () => {
      await launcher.request({ action, node: id });
    };
    return { id, address, stop: method("stop"), kill: method("kill"), start: method("start"), restart: method("restart") };
  }

  /** @returns {Promise<void>} */
  async restart() {
    await this.#launcher().request({ action: "restart" });
  }

  /** @returns {string} */
  log() {
    return this.#launcher().log().toString();
  }

  /** @returns {Promise<void>} */
  async close() {
    await this.#launcher().close();
  }

  /** @returns {Promise<void>} */
  [asyncDispose]() {
    return this.close();
  }
}

module.exports = { Cluster };
