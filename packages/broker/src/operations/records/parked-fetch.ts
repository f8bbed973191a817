import type { WaitingFetch } from "../../partition/environment.ts";
import type { Components } from "../components.ts";
import type { RequestContext } from "../context.ts";
import type { PartitionView } from "./partition-view.ts";

/** A fetch that waits for records. Its partitions wake it when there is something to read. */
export class ParkedFetch implements WaitingFetch {
  /** The state of each partition as it was when the fetch read it. */
  readonly #views: readonly PartitionView[];
  /** The partitions in which a read_committed fetch waits for an open transaction to end. */
  readonly #inTransaction: readonly PartitionView[];
  /** How many more bytes must be committed before the fetch is woken. */
  #missingBytes: number;
  #wake: () => void = () => {};

  constructor(views: readonly PartitionView[], missingBytes: number) {
    this.#views = views;
    this.#inTransaction = views.filter(
      ({ isolation, lastStableOffset, highWatermark }) => isolation === "read_committed" && lastStableOffset < highWatermark,
    );
    // `isErrorTemporary` marks the error OFFSET_NOT_AVAILABLE: a new leader's high watermark has not passed the records of earlier epochs
    // yet. When it does, the leader calls `onCommitted` with 0 bytes. So in that case any call must wake the fetch.
    this.#missingBytes = views.some(({ isErrorTemporary }) => isErrorTemporary) ? 0 : missingBytes;
  }

  /** Called by a partition when its high watermark has risen by `bytes` of records. */
  onCommitted(bytes: number): void {
    this.#missingBytes -= bytes;
    // The end marker of a transaction has few bytes, but makes all of its records readable.
    if (this.#missingBytes <= 0 || this.#inTransaction.some(hasTransactionEnded)) this.#wake();
  }

  /** Called by a partition when its state has changed, such as its leadership. */
  onPartitionChanged(): void {
    this.#wake();
  }

  /** Resolves when there may be enough to read, when the connection is about to close (`draining`), or after `waitMs`.
   * @throws the signal's reason */
  async wait({ timeouts }: Components<"timeouts">, waitMs: number, { signal, draining }: RequestContext): Promise<void> {
    signal.throwIfAborted();
    // A change that happened while the partitions were being read has not woken the fetch, so check for one before waiting.
    if (this.#views.some(hasChanged) || draining.aborted) return;
    const woken = new Promise<void>((resolve) => (this.#wake = resolve));
    const timer = timeouts.after(waitMs, this.#wake);
    const parked = [parkedOn(signal).add(this), parkedOn(draining).add(this)];
    for (const { partition } of this.#views) partition?.addReader(this);
    await woken;
    for (const { partition } of this.#views) partition?.removeReader(this);
    for (const fetches of parked) fetches.delete(this);
    timer.cancel();
    signal.throwIfAborted();
  }
}

const parkedBySignal = new WeakMap<AbortSignal, Set<ParkedFetch>>();

/** The fetches that a signal of a connection wakes. Its listener stays, because adding and removing one is a twentieth of a fetch. */
function parkedOn(signal: AbortSignal): Set<ParkedFetch> {
  const known = parkedBySignal.get(signal);
  if (known !== undefined) return known;
  const fetches = new Set<ParkedFetch>();
  parkedBySignal.set(signal, fetches);
  signal.addEventListener("abort", () => fetches.forEach((fetch) => fetch.onPartitionChanged()), { once: true });
  return fetches;
}

function hasTransactionEnded({ partition, lastStableOffset }: PartitionView): boolean {
  return partition !== null && partition.lastStableOffset > lastStableOffset;
}

/** Whether the offset up to which consumers may read, or the replica's leader epoch, has changed since the view was taken, or a download has ended. */
function hasChanged({ partition, highWatermark, epoch, downloadsEnded }: PartitionView): boolean {
  return (
    partition !== null &&
    (partition.readableTo !== highWatermark || partition.roleEpoch !== epoch || partition.downloadsEnded !== downloadsEnded)
  );
}
