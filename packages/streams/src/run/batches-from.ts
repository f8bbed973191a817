import type { ConsumerRecord, Ottla, TopicPartitionOffset } from "@ottla/client";

/** Reads partitions from these offsets to their present ends, beside the consumer that feeds the tasks. */
export async function* batchesFrom(
  ottla: Ottla,
  positions: TopicPartitionOffset[],
  signal: AbortSignal,
): AsyncGenerator<readonly ConsumerRecord[]> {
  await using consumer = ottla.consumer({
    assign: positions,
    until: "end",
    // Callers often stop after a few records.
    prefetchBytes: 1 << 20,
    expectsOpenTransactions: true,
    expectsDeletedRecords: true,
    includesSentBack: true,
  });
  for await (const { records } of consumer.batches()) {
    signal.throwIfAborted();
    yield records;
  }
}
