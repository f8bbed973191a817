import type { Ottla, TopicPartition } from "@ottla/client";

/** The first record of a partition usually ends the search, so little is fetched at a time. */
const FETCH = { maxPartitionBytes: 64 << 10, prefetchBytes: 2 << 20 };

type Offset = TopicPartition & { readonly offset: number };

/**
 * Finds the offset in each partition from which a consumer first gets a record with a timestamp at or after `timestamp`.
 *
 * The offset that ListOffsets returns may be far too early: it may be that of a transaction marker, which has the time of the commit,
 * however old the records are. So the records from there on are read until one is new enough.
 * @param ends the partitions, each with the latest offset to look at
 * @returns the offsets, in the order of `ends`
 */
export async function offsetsAtTime(
  ottla: Ottla,
  ends: readonly Offset[],
  timestamp: number,
  options: { signal: AbortSignal; isolation: "read_committed" | "read_uncommitted" },
): Promise<Offset[]> {
  const queries = ends.map(({ topic, partition }) => ({ topic, partition, at: timestamp }));
  const listed = await ottla.admin().listOffsets(queries, { signal: options.signal });
  const found = ends.map(({ topic, partition, offset: end }, at) => {
    // A time after the last record is listed as -1.
    const offset = listed[at]?.offset ?? -1;
    return { topic, partition, end, offset: offset < 0 ? end : Math.min(offset, end) };
  });
  // The partitions whose records must still be read. The values are the objects in `found`, whose offsets the loop below moves forward.
  const searching = new Map(found.filter(({ offset, end }) => offset < end).map((one) => [`${one.topic}/${one.partition}`, one]));
  if (searching.size === 0) return found;
  const assign = Array.from(searching.values(), ({ topic, partition, offset }) => ({ topic, partition, offset }));
  await using consumer = ottla.consumer({
    assign,
    until: "end",
    expectsOpenTransactions: true,
    expectsDeletedRecords: true,
    includesSentBack: true,
    ...FETCH,
    ...options,
  });
  for await (const { topic, partition, records } of consumer.batches()) {
    const result = searching.get(`${topic}/${partition}`);
    if (result === undefined) continue;
    // The first record that is new enough, or beyond the end, ends the search. The result moves past the older records before it.
    const first = records.findIndex((record) => record.timestamp >= timestamp || record.offset >= result.end);
    const lastOlder = first < 0 ? records.at(-1) : records[first - 1];
    if (lastOlder !== undefined) result.offset = lastOlder.offset + 1;
    if (first < 0) continue;
    searching.delete(`${topic}/${partition}`);
    if (searching.size === 0) break;
    // Skip the rest of this partition. Pausing it instead would keep the consumer from ever finishing.
    await consumer.seek(result, result.end);
  }
  options.signal.throwIfAborted();
  return found;
}
