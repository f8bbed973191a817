import { requiredRights } from "@ottla/metadata";
import { countRecords, errorFields, type pb, ProtocolError, uuidFromBytes, validateImport } from "@ottla/protocol";
import { maxBatchBytes } from "@ottla/settings";
import { topicAuthorizer } from "../../access/checks.ts";
import type { Components } from "../components.ts";
import { partitionTimeoutMs, type RequestContext } from "../context.ts";
import { asProtocolError, findPartition, isNotLeaderError, leaderHint } from "../find-partition.ts";
import { clientKey } from "../topics/topic-clients.ts";

/** Appends to mirrors. The topic's limits on sizes, timestamps and schemas do not apply, because the source has accepted these records. */
export async function importBatches(
  components: Components<"access" | "clock" | "image" | "nodeId" | "partitions">,
  context: RequestContext,
  call: pb.ImportBatchesCall,
): Promise<pb.ImportBatchesAnswer> {
  const { clock } = components;
  if (new Set(call.partitions.map(({ topicId, partition }) => `${uuidFromBytes(topicId)} ${partition}`)).size < call.partitions.length)
    throw new ProtocolError("INVALID_REQUEST", "Cannot import batches: the request names a partition twice");
  const authorizationErrorFor = topicAuthorizer(components, context, requiredRights.importBatches);
  const timeoutMs = partitionTimeoutMs(components, context);
  const partitions = await Promise.all(
    call.partitions.map(async ({ topicId, partition, expectedEndOffset, batches }): Promise<pb.ImportedPartition> => {
      const id = uuidFromBytes(topicId);
      try {
        const denied = authorizationErrorFor?.(id) ?? null;
        if (denied !== null) throw denied;
        const leader = findPartition(components, id, partition).requireLeader();
        const endOffset = await leader.importBatches(validateImport(batches, expectedEndOffset, maxBatchBytes), timeoutMs, clock.wallMs());
        components.partitions.clients.record(id, clientKey(context, "write"), clock.wallMs(), countRecords([batches]), batches.length);
        return { topicId, partition, errorCode: 0, errorMessage: "", endOffset, leader: undefined };
      } catch (cause) {
        const error = asProtocolError(cause);
        const leader = isNotLeaderError(error) ? leaderHint(components, id, partition) : undefined;
        return { topicId, partition, ...errorFields(error), endOffset: -1, leader };
      }
    }),
  );
  return { partitions };
}
