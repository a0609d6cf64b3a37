"use strict";

const fs = require("node:fs");
const path = require("node:path");

const executable = process.platform === "win32" ? "gregor.exe" : "gregor";

/** Where an installation from a git URL has the binary. */
const compiledPath = path.join(__dirname, "..", "bin", executable);

/**
 * Returns the path of the gregor binary.
 * @returns {string}
 */
function binaryPath() {
  if (process.env.GREGOR_BINARY) return process.env.GREGOR_BINARY;
  /** @type {{name: string, os?: string[], cpu?: string[], optionalDependencies?: Record<string, string>}} */
  const { os, cpu, optionalDependencies } = require("../package.json"); // make release adds these fields
  if (optionalDependencies) return fromPlatformPackage(optionalDependencies);
  const packed = `${os}/${cpu}`;
  const host = `${process.platform}/${process.arch}`;
  if (os && packed !== host) {
    throw new Error(`gregor: this package is for ${packed}; install the one for ${host}, or set GREGOR_BINARY`);
  }
  if (!fs.existsSync(compiledPath)) {
    throw new Error("gregor: this package has no binary; install it again and allow its prepare script, or set GREGOR_BINARY");
  }
  return compiledPath;
}

/**
 * @param {Record<string, string>} packages The package of each platform.
 * @returns {string}
 */
function fromPlatformPackage(packages) {
  const name = `@gregor-kafka/${process.platform}-${process.arch}`;
  if (!(name in packages)) {
    throw new Error(`gregor: there is no binary for ${process.platform}/${process.arch}; compile one, and set GREGOR_BINARY`);
  }
  try {
    return require.resolve(`${name}/bin/${executable}`);
  } catch (cause) {
    throw new Error(`gregor: ${name} is not installed; install on this platform, without omitting optional dependencies`, { cause });
  }
}

module.exports = { binaryPath, compiledPath };
