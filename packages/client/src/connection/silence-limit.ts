import type { Cluster } from "./cluster.ts";

/** Kubernetes kills a process 30 s after SIGTERM. The program needs some of that time to report the records that were not sent. */
const MAX_SILENCE_MS = 20_000;
/** The client may have no reason to send a request, so it asks for metadata this often while it hears nothing. */
const PROBE_INTERVAL_MS = 5_000;
const CHECK_INTERVAL_MS = 500;
/** The reason for giving up, for messages. */
export const SILENCE = `no broker has responded for ${MAX_SILENCE_MS} ms`;

/** Calls `giveUp` once no broker has responded for 20 s from now on, and `mayGiveUp` allows it. */
export function limitSilence(cluster: Cluster, giveUp: () => void, mayGiveUp = (): boolean => true): Disposable {
  const { clock } = cluster.host;
  let { heardMs } = cluster;
  let silentMs = 0;
  const check = (): void => {
    // Checks are counted, because a callback that blocks the event loop says nothing about the network.
    silentMs = cluster.heardMs === heardMs ? silentMs + CHECK_INTERVAL_MS : 0;
    heardMs = cluster.heardMs;
    if (silentMs >= MAX_SILENCE_MS && cluster.isAnySuspect && mayGiveUp()) return giveUp();
    if (silentMs > 0 && silentMs % PROBE_INTERVAL_MS === 0) cluster.metadata.requestRefresh();
    timer = clock.after(CHECK_INTERVAL_MS, check);
  };
  let timer = clock.after(CHECK_INTERVAL_MS, check);
  return { [Symbol.dispose]: () => timer.cancel() };
}
