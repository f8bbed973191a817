import { assert, type Entry, type Raft } from "./raft/index.ts";
import type { EntryLog } from "./entry-log.ts";
import type { QuorumListener } from "./listener.ts";

const READ_BYTES = 1 << 20;

/** `committed`: the entries `from` to `to`, both included. `leading` and `lost`: this node has gained or lost the leadership of `term`. */
type Event =
  | { readonly kind: "lost"; readonly term: number }
  | { readonly kind: "committed"; readonly from: number; readonly to: number }
  | { readonly kind: "leading"; readonly term: number };

/**
 * Reports to the listener, in order, which entries are committed and when this node gains or loses the leadership. Entries that are no
 * longer in memory are read from the log.
 */
export class Delivery {
  readonly #raft: Raft;
  readonly #log: EntryLog;
  readonly #listener: QuorumListener;
  readonly #onFatal: (error: Error) => void;
  /** The events to deliver. The first one stays in the queue until its delivery is complete. */
  #events: Event[] = [];
  /** The delivery of entries that have to be read from the log, while one is in progress. */
  #deliveryFromLog: Promise<void> | null = null;
  /** Whether the first event is being delivered, from memory or from the log. */
  #delivering = false;
  #postponed = false;
  #stopped = false;
  #deliveredIndex: number;
  #leadingTerm: number | null = null;

  constructor(raft: Raft, log: EntryLog, listener: QuorumListener, onFatal: (error: Error) => void) {
    this.#raft = raft;
    this.#log = log;
    this.#listener = listener;
    this.#onFatal = onFatal;
    this.#deliveredIndex = raft.commitIndex;
  }

  get deliveredIndex(): number {
    return this.#deliveredIndex;
  }

  /** The term in which this node leads, as last reported to the listener; null otherwise. */
  get leadingTerm(): number | null {
    return this.#leadingTerm;
  }

  /** Adds an event. Committed entries that follow each other are delivered together. */
  push(event: Event): void {
    const last = this.#events.at(-1);
    // Do not extend an event that is being delivered. It is removed once its original range is delivered, so the added entries would be
    // left out.
    const isLastBeingDelivered = this.#delivering && this.#events.length === 1;
    if (event.kind === "committed" && last?.kind === "committed" && !isLastBeingDelivered) {
      this.#events[this.#events.length - 1] = { kind: "committed", from: last.from, to: event.to };
    } else this.#events.push(event);
    this.#run();
  }

  /** Starts no delivery until the code that is running now has returned. */
  postpone(): void {
    this.#postponed = true;
    queueMicrotask(() => {
      this.#postponed = false;
      this.#run();
    });
  }

  /** Stops the delivery. After it has resolved, the listener is not called any more. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#deliveryFromLog;
  }

  #run(): void {
    if (this.#delivering || this.#postponed) return;
    this.#delivering = true;
    try {
      for (let event = this.#events[0]; event !== undefined && !this.#stopped; event = this.#events[0]) {
        if (event.kind === "committed" && !this.#deliverFromMemory(event.to)) {
          // `#deliverFromLog` removes the event when it is done, and calls `#run` again.
          this.#deliveryFromLog = this.#deliverFromLog(event.to);
          return;
        }
        if (event.kind !== "committed") this.#reportLeadership(event);
        this.#events.shift();
      }
      this.#delivering = false;
    } catch (error) {
      this.#fail(error);
    }
  }

  #reportLeadership(event: { readonly kind: "lost" | "leading"; readonly term: number }): void {
    this.#leadingTerm = event.kind === "leading" ? event.term : null;
    if (event.kind === "leading") this.#listener.onLeadershipGained(event.term);
    else this.#listener.onLeadershipLost(event.term);
  }

  /** Delivers the entries after `#deliveredIndex`, up to and including `to`.
   * @returns false, without delivering any, if they are no longer all in memory */
  #deliverFromMemory(to: number): boolean {
    const entries = this.#raft.entries(this.#deliveredIndex + 1, to + 1, Number.MAX_SAFE_INTEGER);
    if (entries !== null) this.#deliverEntries(entries);
    return entries !== null;
  }

  async #deliverFromLog(to: number): Promise<void> {
    try {
      while (this.#deliveredIndex < to && !this.#stopped && !this.#deliverFromMemory(to)) {
        this.#deliverEntries(await this.#log.read(this.#deliveredIndex + 1, to + 1, READ_BYTES));
      }
      this.#events.shift();
      this.#delivering = false;
    } catch (error) {
      return this.#fail(error);
    } finally {
      this.#deliveryFromLog = null;
    }
    this.#run();
  }

  #deliverEntries(entries: readonly Entry[]): void {
    if (this.#stopped) return;
    const last = entries.at(-1);
    assert(last !== undefined, () => `no committed entry after ${this.#deliveredIndex}`);
    this.#deliveredIndex = last.index;
    this.#listener.onCommitted(entries);
  }

  /** Stops the delivery permanently, because nothing may be delivered after a gap. */
  #fail(error: unknown): void {
    this.#stopped = true;
    this.#onFatal(error instanceof Error ? error : new Error(String(error)));
  }
}
