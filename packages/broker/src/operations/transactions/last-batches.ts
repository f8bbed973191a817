/** What a leader tells another broker, so that it can recognize a kafkajs retry in a transaction (see `MovedRetryCheck`). */
import { errorFields, type pb, readBatchHeader, uuidFromBytes } from "@ottla/protocol";
import type { Partition } from "../../partition/partition.ts";
import type { ProducedBatch } from "../../partition/producers/producers.ts";
import type { Components } from "../components.ts";
import type { RequestContext } from "../context.ts";
import { asProtocolError, findPartition } from "../find-partition.ts";
import { inspectStoredBatch } from "../records/reused-sequence.ts";

type Needs = Components<"batchPreparation" | "image" | "nodeId" | "partitions" | "transactionStarts">;

const NO_BATCH: pb.LastBatch = { errorCode: 0, errorMessage: "", firstRecordChecksum: undefined, isDirect: false };

/**
 * For batches that kafkajs has sent to this leader itself: a signal that aborts once the client may retry them at another broker. Few
 * batches have one, so it is kept here and not in the state of every producer.
 */
const directUntil = new WeakMap<ProducedBatch, AbortSignal>();

/** Stores that signal for a batch that was just appended. */
export function markDirect({ producers }: Partition, batch: Uint8Array, signal: AbortSignal): void {
  const appended = producers.get(readBatchHeader(batch).producerId)?.batches.at(-1);
  if (appended !== undefined) directUntil.set(appended, signal);
}

/** Describes, for each partition, the last batch of a producer's open transaction. */
export async function describeLastBatches(
  components: Needs,
  _context: RequestContext,
  { producerId, partitions }: pb.DescribeLastBatchesCall,
): Promise<pb.DescribeLastBatchesAnswer> {
  const described = partitions.map(async ({ topicId, partition }): Promise<pb.LastBatch> => {
    try {
      return await lastBatchOf(components, findPartition(components, uuidFromBytes(topicId), partition), producerId);
    } catch (cause) {
      return { ...NO_BATCH, ...errorFields(asProtocolError(cause)) };
    }
  });
  return { partitions: await Promise.all(described) };
}

async function lastBatchOf(
  { batchPreparation, transactionStarts }: Needs,
  partition: Partition,
  producerId: number,
): Promise<pb.LastBatch> {
  // A batch that has arrived counts too, even if it still waits for its verification or its turn.
  await transactionStarts.whenAppended(partition, producerId);
  return batchPreparation.runInOrder(partition, async (checker) => {
    partition.requireLeader();
    const { producers } = partition;
    const last = producers.openSince(producerId) === -1 ? undefined : producers.get(producerId)?.batches.at(-1);
    if (last === undefined) return NO_BATCH;
    const firstRecordChecksum = await inspectStoredBatch(partition, last, (stored) => checker.checksumOfFirstRecord(stored));
    return { ...NO_BATCH, firstRecordChecksum, isDirect: directUntil.get(last)?.aborted === false };
  });
}
