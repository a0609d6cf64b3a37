"use strict";

// A package manager runs this when it installs gregor from a git URL.

const { spawnSync } = require("node:child_process");
const path = require("node:path");
const { compiledPath } = require("../lib/binary.js");

const result = spawnSync("go", ["build", "-trimpath", "-ldflags=-s", "-o", compiledPath, "./cmd/gregor"], {
  cwd: path.join(__dirname, "..", "..", ".."),
  // The user's own project may have set a workspace or another target platform.
  env: { ...process.env, CGO_ENABLED: "0", GOWORK: "off", GOOS: "", GOARCH: "" },
  stdio: ["ignore", 2, 2],
});
if (result.error) {
  console.error(
    `gregor is compiled when it is installed from a git URL, but the go command cannot be run (${result.error.message}). ` +
      "Install Go 1.27 or later from https://go.dev/dl/.",
  );
} else if (result.status !== 0) {
  console.error("gregor did not compile; it needs Go 1.27 or later, and access to a Go module proxy.");
}
process.exitCode = result.status ?? 1;
