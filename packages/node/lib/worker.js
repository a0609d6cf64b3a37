"use strict";

const { clearInterval, setInterval } = require("node:timers"); // not the globals, which tests may fake
const { runInThisContext } = require("node:vm");
const { isMainThread } = require("node:worker_threads");

/** @type {NodeJS.Process} Jest gives modules a copy, whose fields do not change. */
const realProcess = runInThisContext("process");
const parentId = realProcess.ppid;
const pollIntervalMs = 250;

/**
 * Calls back while this process is a worker of a test runner that has died. The launcher watches only its own parent,
 * and a worker outlives its runner for as long as a client is connected. This polls because node:test has no channel
 * to its workers.
 * @param {() => void} callback
 * @returns {() => void} Stops watching.
 */
function whenOrphaned(callback) {
  const { NODE_TEST_CONTEXT, JEST_WORKER_ID, VITEST } = realProcess.env;
  const isWorker = isMainThread && (NODE_TEST_CONTEXT || (realProcess.send && (JEST_WORKER_ID || VITEST)));
  if (!isWorker) return () => {};
  const timer = setInterval(() => {
    if (realProcess.connected === false || realProcess.ppid !== parentId) callback();
  }, pollIntervalMs).unref();
  return () => clearInterval(timer);
}

module.exports = { whenOrphaned };
