"use strict";

const path = require("node:path");

/**
 * Returns the path of the gregor binary.
 * @returns {string}
 */
function binaryPath() {
  if (process.env.GREGOR_BINARY) return process.env.GREGOR_BINARY;
  /** @type {{name: string, os?: string[], cpu?: string[], bin?: {gregor: string}}} */
  const { os, cpu, bin } = require("../package.json"); // make release adds these fields
  if (!bin) throw new Error("gregor: this package has no binary; install one from make release, or set GREGOR_BINARY");
  const packed = `${os}/${cpu}`;
  const host = `${process.platform}/${process.arch}`;
  if (packed !== host) {
    throw new Error(`gregor: this package is for ${packed}; install the one for ${host}, or set GREGOR_BINARY`);
  }
  return path.join(__dirname, "..", bin.gregor);
}

module.exports = { binaryPath };
