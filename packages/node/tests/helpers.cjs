// These tests run in a copy of examples/node that has the built package; see conformance/node-package.sh. They need Linux.
const assert = require("node:assert/strict");
const { spawn } = require("node:child_process");
const { once } = require("node:events");
const fs = require("node:fs");
const os = require("node:os");
const path = require("node:path");
const { setTimeout: sleep } = require("node:timers/promises");

function temporaryDirectory(t) {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), "test-"));
  t.after(() => fs.rmSync(dir, { recursive: true, force: true }));
  return dir;
}

// Returns the gregor processes and directories of the clusters that were started with this TMPDIR.
function leftovers(dir) {
  const processes = fs.readdirSync("/proc").filter((pid) => {
    try {
      if (!fs.readlinkSync(`/proc/${pid}/exe`).startsWith(path.dirname(require.resolve("gregor/package.json")))) return false;
      return fs.readFileSync(`/proc/${pid}/environ`, "utf8").includes(`TMPDIR=${dir}`);
    } catch {
      return false; // not a process, or it has ended
    }
  });
  return [...processes, ...fs.readdirSync(dir).filter((name) => name.startsWith("gregor"))];
}

async function awaitCleanup(dir) {
  for (let i = 0; i < 600 && leftovers(dir).length > 0; i++) await sleep(100);
  assert.deepEqual(leftovers(dir), []);
}

// Runs Node.js with a process group and a TMPDIR of its own.
function runNode(t, args, variables = {}) {
  const dir = temporaryDirectory(t);
  const env = { ...process.env, TMPDIR: dir, NO_COLOR: "1", NODE_TEST_CONTEXT: undefined, ...variables };
  const child = spawn(process.execPath, args, { env, detached: true, timeout: 900_000, killSignal: "SIGKILL" });
  let output = "";
  for (const pipe of [child.stdout, child.stderr]) pipe.on("data", (data) => (output += data));
  const result = once(child, "close").then(([status]) => ({ status, output }));
  return { dir, child, result };
}

module.exports = { awaitCleanup, leftovers, runNode, temporaryDirectory };
