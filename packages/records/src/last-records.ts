import type { Ottla, TopicPartition } from "@ottla/client";
import { getOrCreate } from "@ottla/host";
import { type Isolation, offsetsAt } from "./end-offsets.ts";

/** If a search finds too few records, the next one covers this many times as many offsets. */
const WIDENING = 4;

/**
 * Finds the offset where the last `count` records of each partition begin, in the order of `partitions`. Transactions and compaction leave
 * offsets without a record, so the records have to be read to count them.
 */
export async function findTailOffsets(
  ottla: Ottla,
  partitions: readonly TopicPartition[],
  count: number,
  options: { signal: AbortSignal; isolation: Isolation },
): Promise<number[]> {
  const admin = ottla.admin();
  const [first, ends] = await Promise.all([
    offsetsAt(admin, partitions, "earliest", options),
    offsetsAt(admin, partitions, "latest", options),
  ]);
  const searches = ends.map(({ topic, partition, offset: end }, at) => ({
    topic,
    partition,
    end,
    first: first[at]?.offset ?? 0,
    offset: end,
  }));
  // Each round reads the last `span` offsets of a partition. A search ends when they hold `count` records, or begin at the start of the
  // log.
  let unfinished = searches.filter((search) => count > 0 && search.first < search.end);
  for (let span = count; unfinished.length > 0; span *= WIDENING) {
    for (const search of unfinished) search.offset = Math.max(search.first, search.end - span);
    const found = await recordOffsets(ottla, unfinished, options);
    unfinished = unfinished.filter((search) => {
      const offsets = (found.get(`${search.topic}/${search.partition}`) ?? []).filter((offset) => offset < search.end);
      const isComplete = offsets.length >= count;
      if (isComplete) search.offset = offsets.at(-count) ?? search.offset;
      return !isComplete && search.offset > search.first;
    });
  }
  return searches.map(({ offset }) => offset);
}

/** Reads partitions from their offsets to their ends.
 * @returns the offsets of their records, by topic and partition */
async function recordOffsets(
  ottla: Ottla,
  from: readonly (TopicPartition & { offset: number })[],
  options: { signal: AbortSignal; isolation: Isolation },
): Promise<Map<string, number[]>> {
  const assign = from.map(({ topic, partition, offset }) => ({ topic, partition, offset }));
  await using consumer = ottla.consumer({
    assign,
    until: "end",
    expectsOpenTransactions: true,
    expectsDeletedRecords: true,
    includesSentBack: true,
    ...options,
  });
  const found = new Map<string, number[]>();
  for await (const { topic, partition, records } of consumer.batches()) {
    const key = `${topic}/${partition}`;
    const offsets = getOrCreate(found, key, () => []);
    for (const { offset } of records) offsets.push(offset);
  }
  options.signal.throwIfAborted();
  return found;
}
