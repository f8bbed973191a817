import assert from "node:assert";
import type { Ottla } from "@ottla/client";
import { TOPIC } from "./bulk-cluster.ts";
import type { WorkSize } from "./link-watch.ts";
import type { Stage } from "./stage.ts";
import type { Transfer } from "./transfer.ts";

/** The largest batch of a producer with default settings. */
export const BATCH_BYTES = 1_000_000;
/** What a batch needs for a record besides its value. */
const RECORD_OVERHEAD_BYTES = 12;
/** A backlog can take longer than the default, which is a user's deadline and holds on any link. */
const DELIVERY_TIMEOUT_MS = 1_800_000;

/** The size of the transfer's records.
 * @param senders how many batches may be on their way side by side */
export function backlogSize({ records, recordBytes }: Transfer, senders: number): WorkSize {
  const usefulBytes = records * (recordBytes + RECORD_OVERHEAD_BYTES);
  return { usefulBytes, stepBytes: Math.min(usefulBytes, senders * BATCH_BYTES) };
}

/** Sends all records of the transfer at once, divided among the clients, and waits for their acknowledgements. */
export async function writeBacklog({ transfer, counts }: Stage, clients: readonly Ottla[]): Promise<void> {
  const { records, recordBytes, partitions } = transfer;
  const value = new Uint8Array(recordBytes);
  const write = async (ottla: Ottla, at: number): Promise<void> => {
    await using producer = ottla.producer({ deliveryTimeoutMs: DELIVERY_TIMEOUT_MS });
    const numbers = Array.from({ length: records }, (_, number) => number).filter((number) => number % clients.length === at);
    const send = async (number: number): Promise<void> => {
      await producer.send(TOPIC, { value, partition: Math.floor(number / clients.length) % partitions });
      counts.acknowledged += 1;
    };
    await Promise.all(numbers.map(send));
  };
  await Promise.all(clients.map(write));
}

/** Reads all records of the transfer. The partitions are divided among the clients. */
export async function readBacklog({ transfer, counts }: Stage, clients: readonly Ottla[]): Promise<void> {
  const read = async (ottla: Ottla, at: number): Promise<void> => {
    const partitions = Array.from({ length: transfer.partitions }, (_, partition) => partition);
    const assign = partitions
      .filter((partition) => partition % clients.length === at)
      .map((partition) => ({ topic: TOPIC, partition, offset: "beginning" as const }));
    await using consumer = ottla.consumer({ assign, until: "end" });
    for await (const { records } of consumer.batches()) counts.read += records.length;
  };
  await Promise.all(clients.map(read));
  assert.equal(counts.read, transfer.records, `${counts.read} of ${transfer.records} records were read`);
}
