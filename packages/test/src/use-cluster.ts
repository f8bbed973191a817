import { Cluster } from "./cluster.ts";
import type { ClusterOptions } from "./options.ts";
import { findRunner } from "./runner.ts";

// Bound when the module loads, because a test may replace `performance.now` with fake timers.
const nowMs = performance.now.bind(performance);

/** The cluster's calls time out earlier than the test, by this fraction of the test's timeout, so that the test fails with their more helpful error. */
const TIMEOUT_MARGIN = 0.1;

/** Creates a cluster for the calling test file or `describe` block. It starts before the first test, is emptied before each test, and is closed after the
 * last. Works in Vitest, Jest, Mocha and `node:test`. */
export function useCluster(options: ClusterOptions = {}): Cluster {
  const cluster = new Cluster(options);
  const runner = findRunner();
  runner.beforeAll(async () => void (await cluster.start()));
  runner.beforeEach(async (limitMs) => {
    const startMs = nowMs();
    await cluster.reset();
    // This does not wait: it makes the time that the test has left (`limitMs` is its timeout) the default timeout of the cluster's calls.
    cluster.waitUntil(() => Math.max(0, startMs + limitMs() * (1 - TIMEOUT_MARGIN) - nowMs()));
  });
  // `release` closes the cluster once all clients have disconnected.
  runner.afterAll(() => cluster.release());
  return cluster;
}
