import { afterAll, beforeAll, beforeEach } from "vitest";
import { Fixture, hookTimeoutMs } from "./fixture.js";

/** @type {typeof import("../types/vitest.mjs").useCluster} */
export function useCluster(options) {
  const fixture = new Fixture(options);
  beforeAll(() => fixture.beginBlock(), hookTimeoutMs);
  beforeEach(({ task, onTestFailed, onTestFinished }) => {
    onTestFinished(() => fixture.endTest(task));
    onTestFailed(() => {
      // Unlike console output, an error reaches every reporter and cannot be mocked or silenced.
      const message = fixture.report(task);
      if (message) task.result?.errors?.push({ name: "Note", message });
    });
    return fixture.beginTest(task);
  }, hookTimeoutMs);
  afterAll(() => fixture.close(), hookTimeoutMs);
  return fixture.cluster;
}
