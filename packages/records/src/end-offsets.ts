import type { Admin, CallOptions, ListedOffset, OffsetQuery, Ottla, TopicPartition } from "@ottla/client";
import { openTransactionNotice, waitForStableEnds } from "@ottla/client/internal";
import { ProtocolError } from "@ottla/protocol";
import type { Position } from "./position.ts";
import { offsetsAtTime } from "./time-offsets.ts";

export type Isolation = "read_committed" | "read_uncommitted";

/** Tracks the offset at which reading stops in each partition, and which partitions have not reached it yet. */
export class EndOffsetTracker {
  /** The end offset of each unfinished partition. */
  readonly #unfinished: Map<string, number>;

  constructor(ends: readonly (TopicPartition & { offset: number })[]) {
    this.#unfinished = new Map(ends.map((end) => [key(end), end.offset]));
  }

  get finished(): boolean {
    return this.#unfinished.size === 0;
  }

  /** The exclusive end offset of a partition; 0 once the partition is finished. */
  endOffsetOf(partition: TopicPartition): number {
    return this.#unfinished.get(key(partition)) ?? 0;
  }

  /** Marks the partition as finished if reading has reached its end offset.
   * @param next the offset after the last record that was read */
  finishIfReached(partition: TopicPartition, next: number): void {
    if (next >= this.endOffsetOf(partition)) this.finish(partition);
  }

  finish(partition: TopicPartition): void {
    this.#unfinished.delete(key(partition));
  }
}

function key({ topic, partition }: TopicPartition): string {
  return `${topic}/${partition}`;
}

/** Lists one offset for each partition: its earliest, its latest, or the one for a time. */
export function offsetsAt(
  admin: Admin,
  partitions: readonly TopicPartition[],
  at: OffsetQuery["at"],
  options: CallOptions & { isolation?: Isolation },
): Promise<ListedOffset[]> {
  return admin.listOffsets(
    partitions.map((one) => ({ ...one, at })),
    options,
  );
}

/** Where a read ends. */
export interface ReadEnds {
  readonly ends: EndOffsetTracker;
  /** The ends of the logs, whatever was requested; none for a read up to the beginning. */
  readonly highWatermarks: readonly ListedOffset[];
  /** What to tell the user if an open transaction makes the read end before the requested position; otherwise null. */
  readonly openTransaction: string | null;
}

/**
 * Finds the offset of the position `to` in each partition, at which reading ends. With read_committed, a transaction that stays open makes
 * reading end earlier, at the last stable offset.
 */
export async function findEndOffsets(
  ottla: Ottla,
  partitions: readonly TopicPartition[],
  to: Position,
  { signal, isolation }: { signal: AbortSignal; isolation: Isolation },
): Promise<ReadEnds> {
  // Reading up to "beginning" reads nothing: a partition without an end counts as finished.
  if (to.kind === "beginning") return { ends: new EndOffsetTracker([]), highWatermarks: [], openTransaction: null };
  const latest = (level: Isolation): Promise<ListedOffset[]> =>
    offsetsAt(ottla.admin(), partitions, "latest", { signal, isolation: level }).catch(suggestFollow);
  // Listings that begin together share one request for metadata.
  const listing = latest("read_uncommitted");
  const wanting = listing.then((all) => all.map((end) => ({ ...end, offset: offsetWithin(end.offset, to) })));
  const [all, wanted, stable] = await Promise.all([
    listing,
    wanting,
    isolation === "read_uncommitted" ? null : waitForStableEnds(ottla.context.cluster.host.clock, wanting, () => latest(isolation), signal),
  ]);
  const { ends: readable, heldBack } = stable ?? { ends: all, heldBack: [] };
  if (to.kind !== "time") {
    const ends =
      to.kind === "end" ? readable : readable.map((end, at) => ({ ...end, offset: Math.min(end.offset, wanted[at]?.offset ?? 0) }));
    return { ends: new EndOffsetTracker(ends), highWatermarks: all, openTransaction: openTransactionNotice(heldBack) };
  }
  const ends = new EndOffsetTracker(await offsetsAtTime(ottla, readable, to.timestamp, { signal, isolation }));
  // An open transaction matters only if the time lies beyond its first record, which a search with read_uncommitted shows.
  const held = new EndOffsetTracker(heldBack);
  const heldKeys = new Set(heldBack.map(key));
  const searched = all.filter((end) => heldKeys.has(key(end)));
  const found = searched.length === 0 ? [] : await offsetsAtTime(ottla, searched, to.timestamp, { signal, isolation: "read_uncommitted" });
  const cutShort = found.filter((end) => end.offset > held.endOffsetOf(end)).map((end) => ({ ...end, offset: held.endOffsetOf(end) }));
  return { ends, highWatermarks: all, openTransaction: openTransactionNotice(cutShort) };
}

/** The offset of a position in a partition that ends at `end`. A time needs a search, so it counts as the end. */
function offsetWithin(end: number, position: Position): number {
  if (position.kind === "offset") return Math.min(end, position.offset);
  return position.kind === "last" ? Math.max(0, end - position.count) : end;
}

/**
 * Adds advice to OFFSET_NOT_AVAILABLE. A new leader cannot report the end offset until its first commit, but already serves the records
 * that it knows to be committed.
 */
function suggestFollow(error: unknown): never {
  if (error instanceof ProtocolError && error.error === "OFFSET_NOT_AVAILABLE")
    throw new ProtocolError(error.error, `${error.message}. Records that are known to be committed can be read by following the topic`, {
      cause: error,
    });
  throw error;
}
