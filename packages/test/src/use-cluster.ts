import { Cluster } from "./cluster.ts";
import type { ClusterOptions } from "./options.ts";
import { findRunner } from "./runners/find-runner.ts";
import { TIMEOUT_MARGIN } from "./runners/runner.ts";

// Bound when the module loads, because a test may replace `performance.now` with fake timers.
const nowMs = performance.now.bind(performance);

/** The limit on each wait in a test whose timeout is unknown or infinite. */
const FALLBACK_LIMIT_MS = 10_000;

/**
 * Creates a cluster for the calling test file or `describe` block. It starts before the first test, is emptied before each test, and is
 * closed after the last. Tests that run at the same time, concurrent ones or subtests, share its records: it is emptied only while no test
 * runs. Works in Vitest, Jest, Mocha, `node:test` and `bun test`.
 */
export function useCluster(options: ClusterOptions = {}): Cluster {
  const cluster = new Cluster(options);
  const caller: { stack?: string } = {};
  Error.captureStackTrace(caller, useCluster);
  const runner = findRunner(caller.stack?.split("\n")[1] ?? "");
  /** For each running test, the time that it has left. */
  const running = new Set<() => number>();
  /** The latest reset or end of a test. A test that starts meanwhile waits for it. */
  let ready: Promise<unknown> = Promise.resolve();
  const inTurn = <T>(work: () => Promise<T>): Promise<T> => (ready = ready.then(work, work));

  if (runner.isGuessed === true) cluster.onNextWait = warnOfUnknownRunner;
  // A call does not tell which test makes it, so it may wait as long as any of them.
  cluster.setDefaultTimeout(() => (running.size === 0 ? null : Math.max(0, ...Array.from(running, (leftMs) => leftMs()))));
  runner.beforeAll(async () => {
    await cluster.start();
    // So that the first reset keeps the schemas that later hooks register.
    await cluster.endTest();
  });
  runner.aroundEach((limitMs) => {
    cluster.onNextWait = null;
    const startMs = nowMs();
    const leftMs = (): number => (Number.isFinite(limitMs()) ? startMs + limitMs() * (1 - TIMEOUT_MARGIN) - nowMs() : FALLBACK_LIMIT_MS);
    const started = running.size === 0 ? inTurn(() => cluster.reset()) : ready;
    running.add(leftMs);
    return {
      started,
      async end() {
        running.delete(leftMs);
        if (running.size === 0) await inTurn(() => cluster.endTest());
      },
    };
  });
  runner.afterAll(() => cluster.release());
  return cluster;
}

function warnOfUnknownRunner(): void {
  process.emitWarning(
    "useCluster() does not know this test runner, so it cannot reset the cluster between tests. Use startCluster(), and call reset() and close() in the runner's hooks",
    { code: "OTTLA_UNKNOWN_RUNNER" },
  );
}
