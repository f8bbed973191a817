import assert from "node:assert";
import type { MemoryBudget } from "./network.ts";

/** Consumed entries are removed from the front of a {@link FrameQueue} once there are this many. */
const COMPACT_AFTER_ENTRIES = 64;

/**
 * Small frames that arrived with one read and share its memory. The view of each frame is created only when the frame is taken. Thousands
 * of views created at once would wait long enough to be promoted to the old generation of V8's heap, where collecting them costs more.
 */
export class FrameGroup {
  readonly #chunk: Uint8Array;
  /** The offset in the chunk at which each frame ends. */
  readonly #ends: readonly number[];
  /** The length of the prefix before each frame, which is skipped. */
  readonly #prefixBytes: number;
  #next = 0;

  constructor(chunk: Uint8Array, ends: readonly number[], prefixBytes: number) {
    assert(ends.length > 0, "a FrameGroup needs at least one frame");
    this.#chunk = chunk;
    this.#ends = ends;
    this.#prefixBytes = prefixBytes;
  }

  /** The size of all frames without their prefixes, including frames that were taken. */
  get bytes(): number {
    return this.#chunk.byteLength - this.#prefixBytes * this.#ends.length;
  }

  get isEmpty(): boolean {
    return this.#next === this.#ends.length;
  }

  take(): Uint8Array {
    const from = this.#next === 0 ? 0 : (this.#ends[this.#next - 1] ?? 0);
    const frame = this.#chunk.subarray(from + this.#prefixBytes, this.#ends[this.#next]);
    this.#next += 1;
    return frame;
  }
}

/**
 * The received frames of a session that its single reader has not taken yet. The queue has no bound: the code that pushes frames must stop
 * reading from the network when `bytes` gets large.
 */
export class FrameQueue implements AsyncIterable<Uint8Array> {
  readonly #onTaken: (bytes: number) => void;
  #frames: (Uint8Array | FrameGroup)[] = [];
  #head = 0;
  #bytes = 0;
  #ended = false;
  #iterated = false;
  #waitingReader: ((result: IteratorResult<Uint8Array>) => void) | null = null;
  #onReaderWaits: (() => void) | null = null;

  /** @param onTaken called with the size of each frame that the reader takes */
  constructor(onTaken: (bytes: number) => void) {
    this.#onTaken = onTaken;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Returns a view of the budget that grants memory only while the reader waits for a frame. So a connection whose reader pauses, as for a
   * throttled client, holds none of the memory that all connections share, and its next large frame stays in the socket.
   */
  onDemand(budget: MemoryBudget): MemoryBudget {
    return {
      limit: budget.limit,
      tryTake: (bytes) => (this.#waitingReader === null ? null : budget.tryTake(bytes)),
      take: async (bytes, signal) => {
        if (this.#waitingReader === null) await new Promise<void>((resolve) => (this.#onReaderWaits = resolve));
        signal.throwIfAborted();
        return budget.tryTake(bytes) ?? budget.take(bytes, signal);
      },
      give: (bytes) => budget.give(bytes),
    };
  }

  push(frame: Uint8Array): void {
    if (this.#ended) return;
    const waiting = this.#waitingReader;
    if (waiting !== null) {
      this.#waitingReader = null;
      waiting({ done: false, value: frame });
      this.#onTaken(frame.byteLength);
      return;
    }
    this.#frames.push(frame);
    this.#bytes += frame.byteLength;
  }

  pushGroup(group: FrameGroup): void {
    if (this.#ended) return;
    const waiting = this.#waitingReader;
    // A reader that is waiting gets the first frame at once; only the rest is queued.
    const first = waiting === null ? null : group.take();
    if (!group.isEmpty) {
      this.#frames.push(group);
      this.#bytes += group.bytes - (first?.byteLength ?? 0);
    }
    if (waiting === null || first === null) return;
    this.#waitingReader = null;
    waiting({ done: false, value: first });
    this.#onTaken(first.byteLength);
  }

  /** Ends the iteration after the queued frames. */
  end(): void {
    this.#ended = true;
    this.#waitingReader?.({ done: true, value: undefined });
    this.#waitingReader = null;
  }

  /** Drops the queued frames and ends the iteration. */
  discard(): void {
    this.#frames = [];
    this.#head = 0;
    this.#bytes = 0;
    this.end();
  }

  [Symbol.asyncIterator](): AsyncIterator<Uint8Array> {
    assert(!this.#iterated, "the frames of a session can be iterated once");
    this.#iterated = true;
    return { next: () => this.#next(), return: () => Promise.resolve({ done: true, value: undefined }) };
  }

  #next(): Promise<IteratorResult<Uint8Array>> {
    const queued = this.#frames[this.#head];
    if (queued !== undefined) {
      const frame = queued instanceof FrameGroup ? queued.take() : queued;
      if (!(queued instanceof FrameGroup) || queued.isEmpty) this.#head += 1;
      if (this.#head === this.#frames.length) {
        this.#frames = [];
        this.#head = 0;
      } else if (this.#head === COMPACT_AFTER_ENTRIES) {
        this.#frames.splice(0, this.#head);
        this.#head = 0;
      }
      this.#bytes -= frame.byteLength;
      this.#onTaken(frame.byteLength);
      return Promise.resolve({ done: false, value: frame });
    }
    if (this.#ended) return Promise.resolve({ done: true, value: undefined });
    assert(this.#waitingReader === null, "the frames of a session have one reader, which waits for one frame at a time");
    return new Promise((resolve) => {
      this.#waitingReader = resolve;
      this.#onReaderWaits?.();
      this.#onReaderWaits = null;
    });
  }
}
