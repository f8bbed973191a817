import type { Cluster } from "./cluster.ts";

/** Kubernetes kills a process 30 s after SIGTERM. The program needs some of that time to report the records that were not sent. */
const MAX_SILENCE_MS = 20_000;
/** Records get this long in any case: the client may have had no reason to send a request before. */
const MIN_WAIT_MS = 5_000;
const CHECK_INTERVAL_MS = 500;

/**
 * Calls `giveUp` once no broker has responded for 20 s of a shutdown, including the time that the client's consumers took to close.
 * @param waitsForBroker whether the silence may be what delays the caller
 */
export function limitSilence(cluster: Cluster, giveUp: (reason: Error) => void, waitsForBroker = (): boolean => true): Disposable {
  const { clock } = cluster.host;
  const startedMs = cluster.shutdownSinceMs ?? clock.monotonicMs();
  let waitedMs = 0;
  const check = (): void => {
    waitedMs = waitsForBroker() ? waitedMs + CHECK_INTERVAL_MS : 0;
    const silentMs = clock.monotonicMs() - Math.max(startedMs, cluster.silentSinceMs ?? Number.POSITIVE_INFINITY);
    if (waitedMs >= MIN_WAIT_MS && silentMs >= MAX_SILENCE_MS) giveUp(new Error(`no broker has responded for ${MAX_SILENCE_MS} ms`));
    else timer = clock.after(CHECK_INTERVAL_MS, check);
  };
  let timer = clock.after(CHECK_INTERVAL_MS, check);
  return { [Symbol.dispose]: () => timer.cancel() };
}
