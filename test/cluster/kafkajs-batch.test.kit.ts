import { type BatchOptions, encodeBatchSync, setLeaderEpoch } from "@ottla/protocol";

/** A batch of one record, with the header by which brokers recognize kafkajs. */
export function kafkajsBatch(value: string, timestamp: number, producer: BatchOptions = {}): Uint8Array {
  const batch = encodeBatchSync([{ key: null, value: Buffer.from(value), timestamp }], { producerEpoch: 0, ...producer });
  setLeaderEpoch(batch, 0);
  return batch;
}
