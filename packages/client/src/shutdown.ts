import type { Cluster } from "./connection/cluster.ts";

/** Kubernetes kills a process 30 s after SIGTERM. The program needs some of that time to report the records that were not sent. */
const MAX_SILENCE_MS = 20_000;
/** Records get this long in any case: the client may have had no reason to send a request before. */
const MIN_WAIT_MS = 5_000;
const CHECK_INTERVAL_MS = 500;

/** Bounds the time that one client needs to close on a silent network. */
export class Shutdown {
  /** The producers that have records whose outcome is open. */
  readonly busyProducers = new Set<object>();
  readonly #cluster: Cluster;
  /** The monotonic time at which the client began to close its consumers and producers. */
  #sinceMs: number | null = null;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  begin(): void {
    this.#sinceMs = this.#cluster.host.clock.monotonicMs();
  }

  /** Whether the client is closing, and a callback that it waits for may itself wait for a send. */
  get mayWaitForSend(): boolean {
    return this.#sinceMs !== null && this.busyProducers.size > 0;
  }

  /**
   * Calls `giveUp` once no broker has responded for 20 s of a shutdown, including the time that the client's consumers took to close.
   * @param waitsForBroker whether the silence may be what delays the caller
   */
  limitSilence(giveUp: (reason: Error) => void, waitsForBroker = (): boolean => true): Disposable {
    const { clock } = this.#cluster.host;
    const startedMs = this.#sinceMs ?? clock.monotonicMs();
    let waitedMs = 0;
    const check = (): void => {
      waitedMs = waitsForBroker() ? waitedMs + CHECK_INTERVAL_MS : 0;
      const silentMs = clock.monotonicMs() - Math.max(startedMs, this.#cluster.silentSinceMs ?? Number.POSITIVE_INFINITY);
      if (waitedMs >= MIN_WAIT_MS && silentMs >= MAX_SILENCE_MS) giveUp(new Error(`no broker has responded for ${MAX_SILENCE_MS} ms`));
      else timer = clock.after(CHECK_INTERVAL_MS, check);
    };
    let timer = clock.after(CHECK_INTERVAL_MS, check);
    return { [Symbol.dispose]: () => timer.cancel() };
  }
}
