import { type AuditedChange, requiredRights } from "@ottla/metadata";
import { type pb, uuidFromBytes, errorFields } from "@ottla/protocol";
import { topicAuthorizer } from "../../access/checks.ts";
import type { Partition } from "../../partition/partition.ts";
import type { Components } from "../components.ts";
import { partitionTimeoutMs, type RequestContext } from "../context.ts";
import { asProtocolError, findPartition, leaderHint, isNotLeaderError } from "../find-partition.ts";

/** DeleteRecords: deletes the records below an offset in each partition. Each partition gets its new log start offset, or an error. */
export async function deleteRecords(
  components: Components<"access" | "changeReporter" | "clock" | "image" | "nodeId" | "partitions">,
  context: RequestContext,
  call: pb.DeleteRecordsCall,
): Promise<pb.DeleteRecordsAnswer> {
  const authorizationErrorFor = topicAuthorizer(components, context, requiredRights.deleteRecords);
  const timeoutMs = partitionTimeoutMs(components, context);
  const starts = new Map<Partition, number>();
  const partitions = await Promise.all(
    call.partitions.map(async ({ topicId: idBytes, partition: index, beforeOffset }): Promise<pb.DeletedRecords> => {
      const ids = { topicId: idBytes, partition: index };
      const topicId = uuidFromBytes(idBytes);
      try {
        const refusal = authorizationErrorFor?.(topicId) ?? null;
        if (refusal !== null) throw refusal;
        const partition = findPartition(components, topicId, index);
        if (partition.leader !== null) starts.getOrInsert(partition, partition.startOffset);
        const logStartOffset = await partition.deleteRecords(beforeOffset, timeoutMs);
        return { ...ids, errorCode: 0, errorMessage: "", logStartOffset, leader: undefined };
      } catch (cause) {
        const error = asProtocolError(cause);
        const leader = isNotLeaderError(error) ? leaderHint(components, topicId, index) : undefined;
        return { ...ids, ...errorFields(error), logStartOffset: -1, leader };
      }
    }),
  );
  // Records may be gone although their partition has answered with an error, such as a timeout.
  components.changeReporter.report(context, deletionsSince(starts));
  return { partitions };
}

function deletionsSince(starts: ReadonlyMap<Partition, number>): AuditedChange[] {
  const moved = [...starts].filter(([{ startOffset }, before]) => startOffset > before);
  return Array.from(
    Map.groupBy(moved, ([{ topicName }]) => topicName),
    ([topic, all]) => ({
      resourceType: "topic",
      resource: topic,
      item: "start offsets",
      before: all.map(([{ index }, before]) => `${index}=${before}`).join(", "),
      after: all.map(([{ index, startOffset }]) => `${index}=${startOffset}`).join(", "),
    }),
  );
}
