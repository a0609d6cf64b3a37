"use strict";

const { spawn } = require("node:child_process");
const { once } = require("node:events");
const { readFileSync, statSync } = require("node:fs");
const { createInterface } = require("node:readline");
const { inspect, types } = require("node:util");
const { binaryPath } = require("./binary.js");
const { whenOrphaned } = require("./worker.js");

/**
 * @typedef {object} Ready The fields of the ready line that stay the same for the life of a cluster.
 * @property {string} bootstrapServers
 * @property {string} clusterId
 * @property {string} [registryUrl]
 * @property {Record<string, string>} [listeners]
 * @property {string} [caFile]
 * @property {string} [clientCertFile]
 * @property {string} logFile
 * @property {{nodeId: number, address: string}[]} nodes
 */

const stderrLengthMax = 16384;

/** A `gregor launch` process. Requests have no timeout here, because the process limits them. */
class Launcher {
  /** @type {Ready} */
  ready = { bootstrapServers: "", clusterId: "", logFile: "", nodes: [] };
  #child;
  /** @type {Promise<void>} */
  #exited;
  /** @type {((response: Ready | {error: string}) => void)[]} The receivers of outstanding responses, oldest first. */
  #pending = [];
  /** Why no more requests are accepted, or "". */
  #failure = "";
  /** @type {Buffer | undefined} Set by close, which deletes the file. */
  #finalLog;

  /**
   * Starts the process and its cluster. If that fails, the process has exited.
   * @param {import("../types/index.js").ClusterOptions} options
   * @returns {Promise<Launcher>}
   */
  static async start(options) {
    checkOptions(options);
    const binary = binaryPath();
    const child = spawn(binary, ["launch"], {
      env: process.env, // Jest and worker threads have their own
      detached: process.platform !== "win32", // it can still clean up after the runner's process group is killed
      windowsHide: true,
    });
    await once(child, "spawn").catch((cause) => {
      throw new Error(`gregor: cannot run ${binary}: ${cause.code}`, { cause });
    });
    const launcher = new Launcher(child);
    try {
      launcher.ready = await launcher.request({ ...options, action: "create" });
    } catch (error) {
      await launcher.close();
      throw error;
    }
    return launcher;
  }

  /** @param {import("node:child_process").ChildProcessWithoutNullStreams} child */
  constructor(child) {
    this.#child = child;
    let stderr = "";
    child.stderr.setEncoding("utf8").on("data", (text) => (stderr = (stderr + text).slice(0, stderrLengthMax)));
    child.stdin.on("error", () => {}); // the close event reports why the pipe broke
    createInterface({ input: child.stdout }).on("line", (line) => this.#receive(line));
    const stopWatching = whenOrphaned(() => child.stdin.destroy());
    this.#exited = new Promise((resolve) => {
      child.on("close", (status, signal) => {
        stopWatching();
        this.#fail(`${child.spawnfile} launch ended with ${signal ?? `status ${status}`}\n${stderr}`.trim());
        resolve();
      });
    });
  }

  /**
   * @param {Record<string, unknown>} request
   * @returns {Promise<Ready>}
   */
  async request(request) {
    if (this.#failure) throw new Error(`gregor: ${this.#failure}`);
    const response = await this.#send(request);
    if ("error" in response) throw new Error(`gregor: ${response.error}`);
    return response;
  }

  /** @returns {Promise<void>} */
  async close() {
    this.#finalLog = this.log();
    if (!this.#failure) void this.#send({ action: "exit" });
    this.#failure = "the cluster is closed";
    this.#child.stdin.end();
    this.#updateRefs();
    await this.#exited;
  }

  /** @returns {Buffer} The log, or why it is unavailable. An exception would hide the failure of a test. */
  log() {
    try {
      return this.#finalLog ?? readFileSync(this.ready.logFile);
    } catch (error) {
      return Buffer.from(`cannot read the log: ${this.#failure || error}\n`);
    }
  }

  /** @returns {number} */
  logSize() {
    return statSync(this.ready.logFile, { throwIfNoEntry: false })?.size ?? 0;
  }

  /**
   * @param {Record<string, unknown>} request
   * @returns {Promise<Ready | {error: string}>}
   */
  #send(request) {
    this.#child.stdin.write(JSON.stringify(request, toJson) + "\n");
    return new Promise((resolve) => {
      this.#pending.push(resolve);
      this.#updateRefs();
    });
  }

  /** @param {string} line */
  #receive(line) {
    const response = parseObject(line);
    if (!response || this.#pending.length === 0) {
      this.#fail(`${this.#child.spawnfile} launch printed ${JSON.stringify(line)} instead of a response`);
      this.#child.kill("SIGKILL");
      return;
    }
    this.#pending.shift()?.(response);
    this.#updateRefs();
  }

  /** @param {string} error */
  #fail(error) {
    this.#failure ||= error;
    for (const resolve of this.#pending.splice(0)) resolve({ error });
  }

  /** Keeps the event loop alive only while a caller waits for a response or for the exit. */
  #updateRefs() {
    const method = this.#pending.length > 0 || this.#failure ? "ref" : "unref";
    this.#child[method]();
    for (const pipe of this.#child.stdio) {
      if (!pipe?.destroyed) /** @type {import("node:net").Socket} */ (pipe)[method]();
    }
  }
}

/**
 * Rejects a value that would be spread into no options at all, or lose a user. The launcher validates the rest.
 * @param {unknown} options
 */
function checkOptions(options) {
  if (typeof options !== "object" || options === null || Symbol.iterator in options) {
    throw new TypeError(`gregor: the options must be an object such as { nodes: 3 }, not ${inspect(options)}`);
  }
  // JSON would drop such a user, and a cluster without users needs no login.
  for (const [name, password] of Object.entries(("users" in options && options.users) || {})) {
    if (password === undefined) throw new TypeError(`gregor: the password of user ${inspect(name)} is undefined`);
  }
}

/**
 * Converts the values that JSON.stringify would reject, or would silently turn into null or {}.
 * @param {string} _key
 * @param {unknown} value
 * @returns {unknown}
 */
function toJson(_key, value) {
  if (typeof value === "bigint" || (typeof value === "number" && !Number.isFinite(value))) return String(value);
  if (types.isMap(value)) return Object.fromEntries(value);
  return types.isSet(value) ? [...value] : value;
}

/**
 * @param {string} line
 * @returns {Ready | {error: string} | undefined}
 */
function parseObject(line) {
  try {
    return line.startsWith("{") ? JSON.parse(line) : undefined;
  } catch {
    return undefined;
  }
}

exports.Launcher = Launcher;
exports.checkOptions = checkOptions;
