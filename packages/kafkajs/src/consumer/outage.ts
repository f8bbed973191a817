import type { Cluster } from "@ottla/client/internal";

const CHECK_EVERY_MS = 250;

/** Calls `onOutage` once no broker could be reached for `limitMs`. The client would wait for ever, where kafkajs runs out of retries. */
export function watchForOutage(cluster: Cluster, limitMs: number, onOutage: (error: Error) => void): Disposable {
  const { outageTimeoutMs } = cluster;
  let sinceMs: number | null = null;
  const timer = setInterval(() => {
    const { outage } = cluster;
    if (outage === null) return void (sinceMs = null);
    const nowMs = cluster.host.clock.monotonicMs();
    sinceMs ??= nowMs;
    if (nowMs - sinceMs < limitMs) return;
    clearInterval(timer);
    // The last commit and leaving the group must not delay the crash by their own timeouts.
    cluster.outageTimeoutMs = 0;
    onOutage(outage.error);
  }, CHECK_EVERY_MS);
  return {
    [Symbol.dispose]() {
      clearInterval(timer);
      cluster.outageTimeoutMs = outageTimeoutMs;
    },
  };
}
