import { requiredRights } from "@ottla/metadata";
import { type pb, uuidFromBytes } from "@ottla/protocol";
import { requireRight, topicAuthorizer } from "../../access/checks.ts";
import type { Components } from "../components.ts";
import type { RequestContext } from "../context.ts";
import { asProtocolError, findPartition, isNotLeaderError, leaderHint } from "../find-partition.ts";

export interface ShareAcknowledgeRequest extends pb.ShareAcknowledgeCall {
  /**
   * Whether acknowledgements below the group's start offset are ignored, as in Kafka. Our own client needs the error, to learn that it has
   * lost a lock.
   */
  readonly ignoresFinishedStart?: boolean;
}

/** Applies the acknowledgements of a share group's member. Answers once the controllers have committed them.
 * @throws ProtocolError GROUP_AUTHORIZATION_FAILED; errors of single partitions are in the answer */
export async function shareAcknowledge(
  components: Components<"access" | "image" | "nodeId" | "partitions" | "shareGroups">,
  context: RequestContext,
  { group, memberId, partitions, leaves, keepsAll, releasesUnstarted, started, ignoresFinishedStart = false }: ShareAcknowledgeRequest,
): Promise<pb.ShareAcknowledgeAnswer> {
  requireRight(components, context, requiredRights.shareAcknowledge, "group", group);
  const authorizationErrorFor = topicAuthorizer(components, context, requiredRights.shareAcknowledge);
  const answers = await Promise.all(
    partitions.map(async ({ topicId, partition: index, outcomes }): Promise<pb.SharePartitionOutcome | null> => {
      try {
        const refusal = authorizationErrorFor?.(uuidFromBytes(topicId)) ?? null;
        if (refusal !== null) throw refusal;
        const sharePartition = await components.shareGroups.open(group, findPartition(components, uuidFromBytes(topicId), index));
        const applied = ignoresFinishedStart ? sharePartition.withoutFinishedStart(memberId, outcomes) : outcomes;
        // If this request is a retry and the first attempt was applied, the retry fails below. The member then forgets the record, and will
        // not reclaim it from a new leader. So the controllers must have committed the first attempt before the member gets that error.
        if (!ignoresFinishedStart && sharePartition.stored.isBehind && !sharePartition.holdsAll(memberId, outcomes))
          await components.shareGroups.write(sharePartition, context.deadlineMs);
        const hasChangedProgress = sharePartition.acknowledge(memberId, applied);
        // Records whose acknowledgement is ignored may have been finished by a change that is not committed yet.
        if (hasChangedProgress || applied !== outcomes) await components.shareGroups.write(sharePartition, context.deadlineMs);
        sharePartition.observer?.onConfirmed(applied);
        return null;
      } catch (cause) {
        const error = asProtocolError(cause);
        // INVALID_RECORD_STATE gets a hint too, because this broker may have lost its locks by becoming the leader again in a later epoch.
        // The new epoch in the hint tells the member that it can reclaim them.
        const leader =
          isNotLeaderError(error) || error.error === "INVALID_RECORD_STATE"
            ? leaderHint(components, uuidFromBytes(topicId), index)
            : undefined;
        return { topicId, partition: index, errorCode: error.code, errorMessage: error.message, leader };
      }
    }),
  );
  // `keepsAll` renews the locks of all records that the member holds on this broker. `leaves` releases those records.
  if (keepsAll) components.shareGroups.renewLocks(group, memberId);
  if (releasesUnstarted) components.shareGroups.releaseUnstarted(group, memberId, started);
  if (leaves) components.shareGroups.leave(group, memberId);
  return { partitions: answers.flatMap((answer) => answer ?? []) };
}
