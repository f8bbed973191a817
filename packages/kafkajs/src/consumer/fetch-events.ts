import type { pb } from "@ottla/protocol";
import type { Unchecked } from "../api/client.ts";
import type { Events } from "../session/events.ts";

interface Fetch {
  readonly node: number;
  readonly numberOfBatches: number;
  readonly duration: number;
}

/**
 * Emits FETCH_START and FETCH when kafkajs would. That fetches only after it has processed what it had, so programs take a fetch which no
 * batch follows to mean that they have caught up. The client fetches ahead, and such a fetch is reported between two batches.
 */
export class FetchEvents {
  readonly #events: Events;
  readonly #isBusy: () => boolean;
  /** The nodes with a FETCH_START that no FETCH has followed. */
  readonly #started = new Set<number>();
  #postponed: Fetch | null = null;
  #hasProcessedSinceFetch = false;

  /** @param isBusy whether messages are being processed, or wait for that */
  constructor(events: Events, isBusy: () => boolean) {
    this.#events = events;
    this.#isBusy = isBusy;
  }

  onFetch(node: number): (response: pb.FetchResponse) => void {
    const startedMs = Date.now();
    if (!this.#isBusy()) this.#start(node);
    return ({ partitions }) => {
      const fetch = { node, numberOfBatches: partitions.length, duration: Date.now() - startedMs };
      if (this.#isBusy()) this.#postponed = fetch;
      else this.#report(fetch);
    };
  }

  /** Liveness probes expect the events also of a member that sends no fetches. */
  onNothingToFetch(node: number, waitedMs: number): void {
    if (!this.#isBusy()) this.#report({ node, numberOfBatches: 0, duration: waitedMs });
  }

  beforeBatch(): void {
    if (this.#postponed !== null && this.#hasProcessedSinceFetch) this.#report({ ...this.#postponed, numberOfBatches: 1 });
  }

  afterBatch(): void {
    this.#hasProcessedSinceFetch = true;
  }

  #start(node: number): void {
    if (this.#started.has(node)) return;
    this.#started.add(node);
    this.#events.emit("FETCH_START", { nodeId: nodeIdOf(node) });
  }

  #report({ node, numberOfBatches, duration }: Fetch): void {
    this.#start(node);
    this.#started.delete(node);
    this.#postponed = null;
    this.#hasProcessedSinceFetch = false;
    this.#events.emit("FETCH", { nodeId: nodeIdOf(node), numberOfBatches, duration });
  }
}

/** kafkajs declares a number, and gives text. */
function nodeIdOf(node: number): Unchecked {
  return `${node}`;
}
