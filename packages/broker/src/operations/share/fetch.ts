import { requiredRights } from "@ottla/metadata";
import { MAX_LOST_FETCHES, pb, ProtocolError, uuidFromBytes } from "@ottla/protocol";
import { requireRight, topicAuthorizer } from "../../access/checks.ts";
import type { SharePartition } from "../../share-groups/share-partition.ts";
import type { Components } from "../components.ts";
import type { RequestContext } from "../context.ts";
import { asProtocolError, findPartition, isNotLeaderError, leaderHint } from "../find-partition.ts";
import { clientKey } from "../topics/topic-clients.ts";
import { WAIT_MAX_MS, waitIn } from "./waiting.ts";

/** How soon a fetch tries again if this broker has just become a partition's leader and does not know the high watermark yet. */
const NEW_LEADER_RETRY_MS = 100;

/** ShareFetch: locks records for one member of a share group and returns them. Waits if there are none.
 * @throws ProtocolError GROUP_AUTHORIZATION_FAILED; errors of single partitions are in the answer */
export async function shareFetch(
  components: Components<"access" | "clock" | "config" | "image" | "nodeId" | "partitions" | "random" | "shareGroups" | "timeouts">,
  context: RequestContext,
  call: pb.ShareFetchCall,
): Promise<pb.ShareFetchAnswer> {
  requireRight(components, context, requiredRights.shareFetch, "group", call.group);
  const { group, memberId, maxRecords, partitions: wanted } = call;
  if (memberId === "" || maxRecords === 0)
    throw new ProtocolError("INVALID_REQUEST", "A share fetch needs a member id, and max_records of at least 1");
  if (call.deliveryLimit === 0) throw new ProtocolError("INVALID_REQUEST", "The delivery_limit of a share fetch must be at least 1");
  if (call.lostFetchIds.length > MAX_LOST_FETCHES || call.lostFetchIds.includes(0))
    throw new ProtocolError(
      "INVALID_REQUEST",
      `A share fetch may have at most ${MAX_LOST_FETCHES} lost_fetch_ids, and none of them may be 0`,
    );
  if (call.lostFetchIds.length > 0) components.shareGroups.releaseLost(group, memberId, call.lostFetchIds);
  // Watches the connection, to notice if the member's process dies. The returned signal aborts when the member leaves.
  const memberLeft = components.shareGroups.noteFetch(context.signal, group, memberId);
  const maxBytes = Math.min(call.maxBytes || components.config.fetchMaxBytes, components.config.fetchMaxBytes);
  const beganMs = components.clock.monotonicMs();
  const untilMs = beganMs + Math.min(call.maxWaitMs, WAIT_MAX_MS);
  // Start at a random partition, so that a busy one does not starve those after it.
  const first = wanted.length > 1 ? components.random.below(wanted.length) : 0;
  const rotated = [...wanted.slice(first), ...wanted.slice(0, first)];
  // Each round of the loop checks the partitions, then answers or waits. These are the ones that the previous round checked and waited for.
  let previouslyChecked: readonly SharePartition[] = [];
  for (;;) {
    context.signal.throwIfAborted();
    const refusalFor = topicAuthorizer(components, context, requiredRights.shareFetch);
    const key = clientKey(context, "read", group);
    const nowMs = components.clock.wallMs();
    const found: pb.SharedPartition[] = [];
    const checked: SharePartition[] = [];
    let isLeaderNew = false;
    let [lockMs, deliveryLimit] = [0, 0];
    let [records, bytes, expandedBytes] = [0, 0, 0];
    const { limitBytes } = context.fetchSize;
    for (const { topicId, partition: index } of rotated) {
      if (records >= maxRecords || expandedBytes >= maxBytes || bytes >= limitBytes) break;
      try {
        const refusal = refusalFor?.(uuidFromBytes(topicId)) ?? null;
        if (refusal !== null) throw refusal;
        const partition = findPartition(components, uuidFromBytes(topicId), index);
        const sharePartition = await components.shareGroups.open(group, partition);
        checked.push(sharePartition);
        lockMs = sharePartition.lockMs;
        deliveryLimit = call.deliveryLimit ?? sharePartition.deliveryLimit;
        const isAbandoned = (): boolean => context.signal.aborted || memberLeft.aborted;
        const room = {
          maxRecords: maxRecords - records,
          maxBytes: maxBytes - expandedBytes,
          maxSentBytes: limitBytes - bytes,
          fetchedBefore: records,
          deliveryLimit,
          fetchId: call.fetchId,
        };
        const acquired = await sharePartition.acquire(memberId, room, isAbandoned);
        // `acquire` may have finished records, because they are no longer in the log. If the group orders by key, a finished record blocks
        // later ones with its key until the share partition's state is written to the controllers.
        if (sharePartition.stored.isWriteUrgent) components.shareGroups.writeSoon(sharePartition);
        components.partitions.clients.record(partition.topicId, key, nowMs, acquired?.count ?? 0, acquired?.records.length ?? 0);
        if (acquired === null) continue;
        partition.metrics.recordFetch(acquired.count, acquired.records.length);
        records += acquired.count;
        bytes += acquired.records.length;
        expandedBytes += acquired.expandedBytes;
        found.push({
          topicId,
          partition: index,
          errorCode: 0,
          errorMessage: "",
          leader: undefined,
          records: acquired.records,
          taken: acquired.taken,
          leaderEpoch: sharePartition.leaderEpoch,
          lockId: acquired.lockId,
        });
        if (acquired.endsFetch) break;
      } catch (cause) {
        const error = asProtocolError(cause);
        // This error is temporary, typically because this broker is a new leader and does not know its high watermark yet. Try again soon.
        if (error.error === "OFFSET_NOT_AVAILABLE") isLeaderNew = true;
        else {
          const leader = isNotLeaderError(error) ? leaderHint(components, uuidFromBytes(topicId), index) : undefined;
          found.push(pb.SharedPartition.create({ topicId, partition: index, errorCode: error.code, errorMessage: error.message, leader }));
        }
      }
    }
    // A partition wakes only one waiting fetch. That fetch must wake the next one, which then gets the records that are left. A round can
    // miss partitions, as when the answer is full early. The partition that woke this fetch may be among them, but it is in the previous
    // list.
    const hasMissedPartitions = checked.length < previouslyChecked.length;
    for (const sharePartition of hasMissedPartitions ? previouslyChecked : checked) sharePartition.wakeNext();
    previouslyChecked = checked;
    // `draining` aborts when the connection is about to close, or when requests queued behind this one hold memory that other clients need.
    const leftMs = context.draining.aborted || memberLeft.aborted ? 0 : untilMs - components.clock.monotonicMs();
    if (found.length > 0 || leftMs <= 0 || wanted.length === 0) {
      context.quota.charge(requiredRights.shareFetch.quota, bytes);
      return { partitions: found, lockMs, deliveryLimit };
    }
    if (checked.some(({ mayHaveRecords }) => mayHaveRecords)) continue;
    const lists = checked.map(({ waitingFetches }) => waitingFetches);
    const signals = [context.signal, context.draining, memberLeft];
    // A partition that could not be opened does not wake this fetch, so it polls.
    await waitIn(components, lists, signals, isLeaderNew || checked.length === 0 ? Math.min(leftMs, NEW_LEADER_RETRY_MS) : leftMs);
    // If the client has disconnected, this fetch takes no records. A partition may have woken only this fetch, so wake the next one.
    if (context.signal.aborted) for (const sharePartition of checked) sharePartition.wakeNext();
  }
}
