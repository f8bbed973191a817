import type { ListedOffset, Ottla, TopicPartition } from "@ottla/client";
import { type Clock, delay } from "@ottla/host";
import { assert } from "@ottla/protocol";
import { partitionName } from "../task/input.ts";
import { LostHistoryError } from "./lost-history.ts";
import type { StoreRestorer } from "./store-restorer.ts";

/**
 * The delay before reading the changelog again. A commit marker reaches the changelog shortly after the commit, and the transaction's
 * records cannot be read until then.
 */
const RETRY_MS = 20;

/** Finds the end of a changelog partition among those that were listed. */
export function endOf(source: TopicPartition, ends: readonly ListedOffset[]): ListedOffset {
  const end = ends.find(({ topic, partition }) => partition === source.partition && topic === source.topic);
  assert(end !== undefined, `the end of ${partitionName(source)} was not listed`);
  return end;
}

/**
 * Restores one store partition: applies its changelog up to the end.
 * @param options.copy writes the records to the local store. Its `begin` has been called.
 */
export async function restore(options: {
  readonly ottla: Ottla;
  readonly clock: Clock;
  readonly copy: StoreRestorer;
  readonly signal: AbortSignal;
}): Promise<void> {
  const { ottla, clock, copy, signal } = options;
  const { source } = copy;
  const listEnd = async (): Promise<ListedOffset> =>
    endOf(source, await ottla.admin().listOffsets([{ ...source, at: "latest" }], { signal }));
  while (copy.offset < copy.end) {
    const assign = [{ ...source, offset: copy.offset }];
    await using consumer = ottla.consumer({
      assign,
      until: "end",
      expectsOpenTransactions: true,
      failsOnLostRecords: true,
      onMissedTombstones: () => copy.onTombstonesRemoved(),
      expectsDeletedRecords: true,
      signal,
    });
    copy.isReceiving = () => consumer.isReceiving(source);
    try {
      await forEachPipelined(consumer.batches(), ({ records }) => copy.applyRecords(records));
    } catch (error) {
      if (!copy.isOutdated) throw error;
      // The state may have keys that were deleted. Storing its position marks it as outdated, so that `begin` clears it.
      await copy.advanceTo(copy.offset);
      await copy.begin(await listEnd());
      continue;
    }
    signal.throwIfAborted();
    copy.offset = await consumer.position(source);
    if (copy.offset >= copy.end) break;
    await delay(clock, RETRY_MS, signal);
    if ((await listEnd()).offset < copy.end) throw new LostHistoryError(source);
  }
  await copy.advanceTo(copy.offset);
}

/** Calls `apply` for each batch in order, while the next batch is already being fetched and decoded. */
export async function forEachPipelined<T>(batches: AsyncIterable<T>, apply: (batch: T) => Promise<void>): Promise<void> {
  let applied = Promise.resolve();
  try {
    for await (const batch of batches) {
      await applied;
      applied = apply(batch);
      applied.catch(() => {}); // the error is thrown where the promise is awaited
    }
  } finally {
    await applied;
  }
}
