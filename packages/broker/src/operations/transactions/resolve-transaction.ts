import { type pb, uuidFromBytes } from "@ottla/protocol";
import type { Components } from "../components.ts";
import { partitionTimeoutMs, type RequestContext } from "../context.ts";
import { asProtocolError, findPartition } from "../find-partition.ts";

/** Commits or aborts a transaction in doubt, and resolves once its marker is replicated.
 * @throws ProtocolError as `Partition.requireLeader` and `Leader.resolveTransaction` */
export async function resolveTransaction(
  components: Components<"clock" | "image" | "nodeId" | "partitions">,
  context: RequestContext,
  { topicId, partition: index, firstOffset, commit }: pb.ResolveTransactionCall,
): Promise<pb.ResolveTransactionAnswer> {
  try {
    const partition = findPartition(components, uuidFromBytes(topicId), index);
    // A new leader does not know yet which transactions are in doubt.
    const { inheritedTransactions } = partition.requireLeader();
    if (inheritedTransactions.isAwaitingReply) await inheritedTransactions.whenAnswered(partitionTimeoutMs(components, context));
    const timeoutMs = partitionTimeoutMs(components, context);
    const error = await partition.requireLeader().resolveTransaction(firstOffset, commit, timeoutMs, components.clock.wallMs());
    if (error !== null) throw error;
    return {};
  } catch (cause) {
    throw asProtocolError(cause);
  }
}
