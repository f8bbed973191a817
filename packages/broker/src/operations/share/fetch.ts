import { requiredRights } from "@ottla/metadata";
import { MAX_LOST_FETCHES, type pb, ProtocolError, uuidFromBytes } from "@ottla/protocol";
import { requireRight, topicAuthorizer } from "../../access/checks.ts";
import type { SharePartition } from "../../share-groups/share-partition.ts";
import type { Components } from "../components.ts";
import type { RequestContext } from "../context.ts";
import { asProtocolError, findPartition, isNotLeaderError, leaderHint } from "../find-partition.ts";

const WAIT_MAX_MS = 300_000;
/** How soon a fetch tries again if this broker has just become a partition's leader and does not know the high watermark yet. */
const NEW_LEADER_RETRY_MS = 100;
const NO_BYTES = new Uint8Array(0);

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
        else found.push(failed(components, topicId, index, error));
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
    await waitForRecords(components, context, memberLeft, checked, isLeaderNew ? Math.min(leftMs, NEW_LEADER_RETRY_MS) : leftMs);
  }
}

function failed(
  components: Components<"image" | "nodeId" | "partitions">,
  topicId: Uint8Array,
  partition: number,
  error: ProtocolError,
): pb.SharedPartition {
  const leader = isNotLeaderError(error) ? leaderHint(components, uuidFromBytes(topicId), partition) : undefined;
  return {
    topicId,
    partition,
    errorCode: error.code,
    errorMessage: error.message,
    leader,
    records: NO_BYTES,
    taken: [],
    leaderEpoch: undefined,
    lockId: undefined,
  };
}

/** Resolves when one of the partitions may have records, or after `waitMs` at the latest.
 * @throws the reason of the context's signal when the client disconnects */
async function waitForRecords(
  { timeouts }: Components<"timeouts">,
  { signal, draining }: RequestContext,
  memberLeft: AbortSignal,
  partitions: readonly SharePartition[],
  waitMs: number,
): Promise<void> {
  if (partitions.some((partition) => partition.mayHaveRecords)) return;
  let wake = (): void => {};
  const woken = new Promise<void>((resolve) => (wake = resolve));
  // The list is empty if every partition failed with OFFSET_NOT_AVAILABLE. No partition can wake this fetch then, so it polls.
  const timer = timeouts.after(partitions.length === 0 ? Math.min(waitMs, NEW_LEADER_RETRY_MS) : waitMs, wake);
  for (const each of [signal, draining, memberLeft]) each.addEventListener("abort", wake, { once: true });
  for (const partition of partitions) partition.waitingFetches.add(wake);
  await woken;
  for (const partition of partitions) partition.waitingFetches.delete(wake);
  for (const each of [signal, draining, memberLeft]) each.removeEventListener("abort", wake);
  timer.cancel();
  // If the client has disconnected, this fetch takes no records. A partition may have woken only this fetch, so wake the next one.
  if (signal.aborted) for (const partition of partitions) partition.wakeNext();
  signal.throwIfAborted();
}
