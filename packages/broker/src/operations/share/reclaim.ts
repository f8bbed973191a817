import { requiredRights } from "@ottla/metadata";
import { type pb, ProtocolError, uuidFromBytes } from "@ottla/protocol";
import { requireRight, topicAuthorizer } from "../../access/checks.ts";
import type { SharePartition } from "../../share-groups/share-partition.ts";
import type { Components } from "../components.ts";
import type { RequestContext } from "../context.ts";
import { asProtocolError, findPartition, isNotLeaderError, leaderHint } from "../find-partition.ts";
import { countNamedItems, limitRepeatedPartitions } from "../item-limits.ts";
import { WAIT_MAX_MS, waitIn } from "./waiting.ts";

type ReclaimComponents = Components<"access" | "image" | "nodeId" | "partitions" | "shareGroups" | "timeouts">;

/** @throws ProtocolError INVALID_REQUEST, MESSAGE_TOO_LARGE */
export function limitReclaimedLocks(call: pb.ShareReclaimCall): void {
  limitRepeatedPartitions(call);
  countNamedItems(call.partitions.flatMap(({ locks }) => locks));
}

/**
 * ShareReclaim: gives a member back the locks that it got from earlier leaders. A call without locks waits until the leadership of one of
 * its partitions ends, so that even a member that is too busy to fetch learns of a leader change.
 * @throws ProtocolError GROUP_AUTHORIZATION_FAILED, INVALID_REQUEST; errors of single partitions are in the answer
 */
export async function shareReclaim(
  components: ReclaimComponents,
  context: RequestContext,
  call: pb.ShareReclaimCall,
): Promise<pb.ShareReclaimAnswer> {
  requireRight(components, context, requiredRights.shareReclaim, "group", call.group);
  if (call.memberId === "") throw new ProtocolError("INVALID_REQUEST", "A request to reclaim locks needs a member id");
  // `noteFetch` treats a reset of this connection as a sign that the member has died. A call with `maxWaitMs` 0 skips that, because it can
  // come from a helper thread that keeps the locks while the worker's event loop is blocked. That thread has a connection of its own.
  const memberLeft = call.maxWaitMs > 0 ? components.shareGroups.noteFetch(context.signal, call.group, call.memberId) : null;
  const { answered, opened } = await reclaimAll(components, context, call);
  if (answered.length > 0 || memberLeft === null) return { partitions: answered };
  const signals = [context.signal, context.draining, memberLeft];
  if (signals.some(({ aborted }) => aborted)) return { partitions: [] };
  const lists = opened.map(({ watchers }) => watchers);
  const hasChanged =
    opened.some(({ isOpen }) => !isOpen) || (await waitIn(components, lists, signals, Math.min(call.maxWaitMs, WAIT_MAX_MS)));
  return { partitions: hasChanged ? (await reclaimAll(components, context, call)).answered : [] };
}

async function reclaimAll(
  components: ReclaimComponents,
  context: RequestContext,
  { group, memberId, partitions }: pb.ShareReclaimCall,
): Promise<{ readonly answered: pb.ReclaimedPartition[]; readonly opened: SharePartition[] }> {
  const authorizationErrorFor = topicAuthorizer(components, context, requiredRights.shareReclaim);
  const answered: pb.ReclaimedPartition[] = [];
  const opened: SharePartition[] = [];
  const reclaimOne = async ({ topicId, partition: index, leaderEpoch, locks }: pb.ReclaimingPartition): Promise<void> => {
    const id = uuidFromBytes(topicId);
    try {
      const refusal = authorizationErrorFor?.(id) ?? null;
      if (refusal !== null) throw refusal;
      const partition = findPartition(components, id, index);
      partition.requireLeader(leaderEpoch);
      const sharePartition = await components.shareGroups.open(group, partition);
      // The epoch may have changed meanwhile, and the member's list of locks is complete only for the epoch that it names.
      partition.requireLeader(leaderEpoch);
      opened.push(sharePartition);
      const { lost, finished } = await sharePartition.reclaim(memberId, locks);
      // The member takes `finished` as the confirmation of its acknowledgements, so the controllers must commit the progress first.
      if (finished.length > 0) await components.shareGroups.write(sharePartition, context.deadlineMs);
      if (locks.length > 0) answered.push({ topicId, partition: index, errorCode: 0, errorMessage: "", leader: undefined, lost, finished });
    } catch (cause) {
      const error = asProtocolError(cause);
      const leader = isNotLeaderError(error) ? leaderHint(components, id, index) : undefined;
      answered.push({ topicId, partition: index, errorCode: error.code, errorMessage: error.message, leader, lost: [], finished: [] });
    }
  };
  await Promise.all(partitions.map(reclaimOne));
  return { answered, opened };
}
