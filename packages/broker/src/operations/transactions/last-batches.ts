/** What a leader tells an entry broker, so that it can recognize a retry of kafkajs in a transaction (see `MovedRetryCheck`). */
import { errorFields, type pb, uuidFromBytes } from "@ottla/protocol";
import type { Partition } from "../../partition/partition.ts";
import type { Components } from "../components.ts";
import type { RequestContext } from "../context.ts";
import { asProtocolError, findPartition } from "../find-partition.ts";

type Needs = Components<"batchPreparation" | "image" | "nodeId" | "partitions" | "transactionStarts">;

const NO_BATCH: pb.LastBatch = { errorCode: 0, errorMessage: "", firstRecordChecksum: undefined, isFromClient: false };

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
    const { producers, log } = partition;
    const last = producers.openSince(producerId) === -1 ? undefined : producers.get(producerId)?.batches.at(-1);
    if (last === undefined || last.baseOffset < log.startOffset) return NO_BATCH;
    const [stored] = (await log.read({ from: last.baseOffset, until: last.lastOffset + 1, maxBytes: 1 })).parts;
    if (stored === undefined) return NO_BATCH;
    return {
      ...NO_BATCH,
      firstRecordChecksum: await checker.checksumOfFirstRecord(stored),
      isFromClient: transactionStarts.isFromClient(last),
    };
  });
}
