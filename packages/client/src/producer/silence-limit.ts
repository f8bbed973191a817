import type { Cluster } from "../connection/cluster.ts";

/** Kubernetes kills a process 30 s after SIGTERM. The program needs some of that time to report the records that were not sent. */
const MAX_SILENCE_MS = 20_000;
/** The flush gets this long in any case: the client may have had no reason to send a request before. */
const MIN_FLUSH_MS = 5_000;
const CHECK_INTERVAL_MS = 500;

/** Calls `giveUp` once no broker has responded for 20 s of a shutdown, including the time that the client's consumers took to close. */
export function limitSilence(cluster: Cluster, giveUp: (reason: Error) => void): Disposable {
  const { clock } = cluster.host;
  const startedMs = cluster.shutdownSinceMs ?? clock.monotonicMs();
  const check = (): void => {
    const silentMs = clock.monotonicMs() - Math.max(startedMs, cluster.silentSinceMs ?? Number.POSITIVE_INFINITY);
    if (silentMs >= MAX_SILENCE_MS) giveUp(new Error(`no broker has responded for ${MAX_SILENCE_MS} ms`));
    else timer = clock.after(CHECK_INTERVAL_MS, check);
  };
  let timer = clock.after(MIN_FLUSH_MS, check);
  return { [Symbol.dispose]: () => timer.cancel() };
}
