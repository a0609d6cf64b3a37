"use strict";

const { Cluster } = require("./cluster.js");
const { Launcher } = require("./launcher.js");

/** @type {typeof import("../types/index.js").startCluster} */
async function startCluster(options = {}) {
  const launcher = await Launcher.start(options);
  return new Cluster(() => launcher);
}

module.exports = { startCluster };
