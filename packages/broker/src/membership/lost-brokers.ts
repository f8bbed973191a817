import { CoalescedJob, deadline, type Host, NetworkError } from "@ottla/host";
import type { ClusterImage } from "@ottla/metadata";

/** Time limit for probing a broker. A machine that does not answer may just be slow. */
const PROBE_MS = 500;
/**
 * A broker that did not answer a probe is not probed again for this long. Otherwise every metadata request would wait for it until it is
 * fenced.
 */
const PROBE_BACKOFF_MS = 2000;
/**
 * How long to wait for new leaders after a broker's process has died. If there are none by then, the controllers are unable to elect any.
 */
const ELECTION_WAIT_MS = 2000;
/** How long clients may still need the address of a broker that was fenced. */
const KEEP_ADDRESS_MS = 10_000;

export interface LostBrokersOptions {
  readonly host: Pick<Host, "clock" | "network">;
  readonly nodeId: number;
  readonly image: ClusterImage;
}

/**
 * Tracks brokers that have just died, so that metadata requests can wait for the new leaders. A client notices a leader's death as early as
 * the controllers do, and immediately asks another broker for the new leader. That broker delays its response until one is elected.
 */
export class LostBrokers {
  readonly #options: LostBrokersOptions;
  readonly #probes = new Map<number, CoalescedJob<boolean>>();
  /** When a probe found that a broker's process had died. */
  readonly #diedAtMs = new Map<number, number>();
  /** When a broker last did not answer a probe. */
  readonly #probeTimedOutAtMs = new Map<number, number>();
  readonly #unfenced = new Set<number>();
  /**
   * When each broker was fenced. A broker that was already fenced when it first appeared in the image has no entry, because the time is
   * unknown.
   */
  readonly #fencedAtMs = new Map<number, number>();
  /** Aborted when the image changes, to wake the requests that wait for that. */
  #imageChanged: AbortController | null = null;

  constructor(options: LostBrokersOptions) {
    this.#options = options;
  }

  /** Call this after each change of the image, with the brokers that have changed. */
  onBrokersChanged(brokers: Iterable<number>): void {
    const { host, image } = this.#options;
    for (const nodeId of brokers) {
      const wasUnfenced = this.#unfenced.delete(nodeId);
      const broker = image.brokers.get(nodeId);
      if (broker?.fenced === true) {
        if (wasUnfenced) this.#fencedAtMs.set(nodeId, host.clock.monotonicMs());
        continue;
      }
      // The broker is unfenced, or has been removed from the cluster. In both cases, forget its earlier failures.
      if (broker !== undefined) this.#unfenced.add(nodeId);
      for (const times of [this.#fencedAtMs, this.#diedAtMs, this.#probeTimedOutAtMs]) times.delete(nodeId);
    }
    this.#imageChanged?.abort();
    this.#imageChanged = null;
  }

  /** Whether a broker was fenced so recently that clients may still need its address. */
  wasJustFenced(nodeId: number): boolean {
    const sinceMs = this.#fencedAtMs.get(nodeId);
    return sinceMs !== undefined && this.#options.host.clock.monotonicMs() - sinceMs < KEEP_ADDRESS_MS;
  }

  /**
   * Probes the leaders. If one has died, waits until the metadata image shows its successors, but at most {@link ELECTION_WAIT_MS} after
   * its death was first noticed.
   * @param leaders returns the current leaders of the requested partitions; called again after each change of the image
   */
  async waitForNewLeaders(leaders: () => ReadonlySet<number>): Promise<void> {
    const { host, nodeId } = this.#options;
    const others = [...leaders()].filter((leader) => leader >= 0 && leader !== nodeId);
    await Promise.all(others.map((leader) => this.#sharedProbe(leader)));
    for (let leftMs = this.#remainingWaitMs(leaders()); leftMs > 0; leftMs = this.#remainingWaitMs(leaders())) {
      this.#imageChanged ??= new AbortController();
      const limit = deadline(host.clock, leftMs, "The election of new leaders", this.#imageChanged.signal);
      await new Promise((resolve) => limit.signal.addEventListener("abort", resolve, { once: true }));
      limit.cancel();
    }
  }

  /** How much longer to wait for successors of these leaders; 0 if none of them has died. */
  #remainingWaitMs(leaders: ReadonlySet<number>): number {
    const nowMs = this.#options.host.clock.monotonicMs();
    const left = Array.from(leaders, (leader) => (this.#diedAtMs.get(leader) ?? -Infinity) + ELECTION_WAIT_MS - nowMs);
    // Rounded up, because timers have whole milliseconds: with 0 ms the loop in `waitForNewLeaders` would spin.
    return Math.ceil(Math.max(0, ...left));
  }

  /**
   * Probes a broker. Callers that arrive during a probe share the next one, because the running probe may have reached the broker just
   * before it died.
   */
  #sharedProbe(nodeId: number): Promise<boolean> {
    let probe = this.#probes.get(nodeId);
    if (probe === undefined) this.#probes.set(nodeId, (probe = new CoalescedJob(() => this.#probe(nodeId))));
    return probe.run();
  }

  /**
   * Probes a broker. If its machine refuses the connection, the process has died. A timeout proves nothing: the machine or network may be
   * slow.
   * @returns whether the process may be running
   */
  async #probe(nodeId: number): Promise<boolean> {
    const { host, image } = this.#options;
    // "NODE" is the listener for traffic between nodes.
    const address = image.brokers.get(nodeId)?.endpoints.find(({ listener }) => listener === "NODE");
    const timedOutAtMs = this.#probeTimedOutAtMs.get(nodeId) ?? -Infinity;
    if (address === undefined || host.clock.monotonicMs() - timedOutAtMs < PROBE_BACKOFF_MS) return true;
    const limit = deadline(host.clock, PROBE_MS, `A connection to broker ${nodeId}`);
    try {
      await host.network.probe(address, limit.signal);
    } catch (error) {
      if (error instanceof NetworkError && error.reason.kind === "refused") {
        if (!this.#diedAtMs.has(nodeId)) this.#diedAtMs.set(nodeId, host.clock.monotonicMs());
        return false;
      }
      if (limit.signal.aborted) this.#probeTimedOutAtMs.set(nodeId, host.clock.monotonicMs());
    } finally {
      limit.cancel();
    }
    this.#diedAtMs.delete(nodeId);
    return true;
  }
}
