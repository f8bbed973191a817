import type { Timer } from "@ottla/host";
import type { ProtocolError } from "@ottla/protocol";

/** A producer that waits for a batch. Settled once: with null when the batch is acknowledged, with an error when its outcome is unknown. */
export interface ProduceWaiter {
  settle(error: ProtocolError | null): void;
  /** The timeout of the wait; cancelled when the waiter is settled. */
  timer: Timer | null;
  /** When the wait timed out; missing until then. */
  expiredAtMs?: number;
}

/**
 * Up to this many batches have their own queue entry. Beyond that, batches that no producer waits for are merged into entries of up to
 * MERGED_BYTES_MAX. This bounds the memory when a log grows with acks=1 for hours while the high watermark cannot rise.
 */
const SINGLE_ENTRIES_MAX = 4096;
const MERGED_BYTES_MAX = 1 << 20;
/** Settled entries are dropped from the array once there are more than this many, and they are more than half of it. */
const SETTLED_ENTRIES_MAX = 1024;

interface QueueEntry {
  endOffset: number;
  bytes: number;
  waiter: ProduceWaiter | null;
}

/** The batches between the high watermark and the log's end, in the order of offsets, with the producers that wait for them. */
export class CommitQueue {
  #entries: QueueEntry[] = [];
  /** The index of the first entry that is still queued. The entries before it are settled, and are dropped from the array in bulk. */
  #head = 0;
  /** Producers that have resent a batch that is in the queue. The list is short and unordered. */
  #resends: { readonly endOffset: number; readonly waiter: ProduceWaiter }[] = [];

  push(endOffset: number, bytes: number, waiter: ProduceWaiter | null): void {
    const last = this.#entries.at(-1);
    if (waiter === null && last?.waiter === null && this.length >= SINGLE_ENTRIES_MAX && last.bytes < MERGED_BYTES_MAX) {
      last.endOffset = endOffset;
      last.bytes += bytes;
      return;
    }
    this.#entries.push({ endOffset, bytes, waiter });
  }

  pushResend(endOffset: number, waiter: ProduceWaiter): void {
    this.#resends.push({ endOffset, waiter });
  }

  get length(): number {
    return this.#entries.length - this.#head;
  }

  /**
   * When the producer of the oldest batch that has one last stopped waiting for it, counting resends. Infinity while it waits, and
   * -Infinity if there is no such batch.
   */
  get oldestAwaitedUntilMs(): number {
    // The entries before `#head` have no waiters.
    const oldest = this.#entries.find(({ waiter }) => waiter !== null);
    if (oldest === undefined) return -Infinity;
    const waits = [oldest, ...this.#resends.filter(({ endOffset }) => endOffset <= oldest.endOffset)];
    return waits.reduce((untilMs, { waiter }) => Math.max(untilMs, waiter?.expiredAtMs ?? Infinity), -Infinity);
  }

  /** Removes the batches below `offset` and settles the producers that wait for them.
   * @returns the bytes removed */
  settleBelow(offset: number, error: ProtocolError | null): number {
    let bytes = 0;
    let head = this.#head;
    for (; head < this.#entries.length; head++) {
      const entry = this.#entries[head];
      if (entry === undefined || entry.endOffset > offset) break;
      bytes += entry.bytes;
      if (entry.waiter !== null) settle(entry.waiter, error);
      entry.waiter = null;
    }
    this.#head = head;
    if (head === this.#entries.length) {
      this.#entries = [];
      this.#head = 0;
    } else if (head > SETTLED_ENTRIES_MAX && head * 2 > this.#entries.length) {
      this.#entries = this.#entries.slice(head);
      this.#head = 0;
    }
    if (this.#resends.length > 0) this.#settleResends(offset, error);
    return bytes;
  }

  /** Fails the producers of the batches whose end offset is above `from` and at most `until`. */
  settleWithin(from: number, until: number, error: ProtocolError): void {
    const within = ({ endOffset }: { readonly endOffset: number }): boolean => endOffset > from && endOffset <= until;
    for (let at = this.#head; at < this.#entries.length; at++) {
      const entry = this.#entries[at];
      if (entry === undefined || entry.waiter === null || !within(entry)) continue;
      settle(entry.waiter, error);
      entry.waiter = null;
    }
    const failedResends = this.#resends.filter(within);
    this.#resends = this.#resends.filter((resend) => !within(resend));
    for (const resend of failedResends) settle(resend.waiter, error);
  }

  /** Settles all producers: their batches will never be committed here. */
  fail(error: ProtocolError): void {
    this.settleBelow(Infinity, error);
  }

  #settleResends(offset: number, error: ProtocolError | null): void {
    const due = this.#resends.filter((resend) => resend.endOffset <= offset);
    if (due.length === 0) return;
    this.#resends = this.#resends.filter((resend) => resend.endOffset > offset);
    for (const resend of due) settle(resend.waiter, error);
  }
}

function settle(waiter: ProduceWaiter, error: ProtocolError | null): void {
  waiter.timer?.cancel();
  waiter.settle(error);
}
