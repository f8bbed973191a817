import { onAbort } from "@ottla/host";
import { requiredRights } from "@ottla/metadata";
import { ProtocolError } from "@ottla/protocol";
import { topicAuthorizer } from "../../access/checks.ts";
import type { Components } from "../../operations/components.ts";
import type { RequestContext } from "../../operations/context.ts";
import { MemoryReservation } from "../../operations/memory-reservation.ts";
import { limitByFreeMemory, SMALL_FETCH_BYTES } from "../../operations/records/fetch-memory.ts";
import type { FetchAnswer, FetchedPartition, FetchPartition, FetchRequest } from "../../operations/records/fetch.ts";
import { NOTHING_FETCHED } from "../../operations/records/read-partitions.ts";
import type { Isolation } from "../../partition/reading/readable.ts";
import { fetchFromLeader } from "./fetch-from-leader.ts";
import { leaderOf, type RelayComponents } from "./leader-requests.ts";

/** By broker: the positions, in the request, of the partitions that are read there. */
export type Sources = ReadonlyMap<number, readonly number[]>;

type SourceComponents = Components<"access" | "controllerLink" | "image" | "nodeId" | "partitions">;

/**
 * A partition is read here if this broker has an in-sync replica, and otherwise at its leader. A partition that cannot be read anywhere is
 * assigned to this broker, whose fetch then returns the error.
 * @param failedHere partitions that must be read at their leaders
 */
export function chooseSources(
  components: SourceComponents,
  context: RequestContext,
  { partitions, rack }: FetchRequest,
  failedHere: ReadonlySet<FetchPartition>,
): Sources {
  const { controllerLink, nodeId } = components;
  const authorizationErrorFor = topicAuthorizer(components, context, requiredRights.fetch);
  // A follower here is not read if this broker has lost contact with the controllers, because it may have left the ISR without knowing it.
  // Nor is it read for a client in another rack, because only the leader can redirect that client to a replica in its rack.
  const mayUseFollowers = !controllerLink.contact.lost && rack === "";
  return Map.groupBy(partitions.keys(), (at) => {
    const wanted = partitions[at] as FetchPartition;
    const leader = leaderOf(components, wanted);
    const isHere =
      leader < 0 ||
      leader === nodeId ||
      authorizationErrorFor?.(wanted.topicId) ||
      (mayUseFollowers && !failedHere.has(wanted) && followerCanServe(components, wanted, context.isolation));
    return isHere ? nodeId : leader;
  });
}

function followerCanServe(
  { partitions }: Components<"partitions">,
  { topicId, partition, fetchOffset }: FetchPartition,
  isolation: Isolation,
): boolean {
  const replica = partitions.get(topicId, partition);
  if (replica === undefined) return false;
  try {
    const { epoch, highWatermark, lastStableOffset } = replica.requireFollowing(-1, fetchOffset);
    const waitsForTransaction = isolation === "read_committed" && fetchOffset >= lastStableOffset && lastStableOffset < highWatermark;
    // A transaction from an earlier leader epoch may be in doubt. Only the leader knows that, and tells the client.
    return !waitsForTransaction || replica.log.epochAt(lastStableOffset) === epoch;
  } catch (error) {
    if (error instanceof ProtocolError) return false;
    throw error;
  }
}

/** The partitions whose replica on this broker has failed, for example on damaged records, and whose leader may still serve them. */
export function failedAtFollower(
  components: Components<"image" | "nodeId">,
  request: FetchRequest,
  sources: Sources,
  answer: FetchAnswer,
): FetchPartition[] {
  return (sources.get(components.nodeId) ?? []).flatMap((at) => {
    const [wanted, fetched] = [request.partitions[at] as FetchPartition, answer.partitions[at] as FetchedPartition];
    return fetched.error?.error === "KAFKA_STORAGE_ERROR" && leaderOf(components, wanted) !== components.nodeId ? [wanted] : [];
  });
}

/** Fetches from all sources at once. If they wait, the first that answers ends the wait of the others, whatever `minBytes` is. */
export async function readSources(
  broker: RelayComponents,
  context: RequestContext,
  request: FetchRequest,
  sources: Sources,
): Promise<FetchAnswer> {
  const { operations, components } = broker;
  // This releases the request slot. Two brokers that ask each other could otherwise use up all their slots, and deadlock.
  request.onWait?.();
  const { answerBytes, config, nodeId } = components;
  const budgets = [context.quota.answerBytes, answerBytes];
  const isWaiting = request.maxWaitMs > 0;
  const shareOf = (bytes: number): number => Math.max(1, Math.floor(bytes / sources.size));
  // A fetch that waits asks the leaders for little and reserves nothing, so that idle consumers hold no memory.
  const memoryBytes = isWaiting ? SMALL_FETCH_BYTES : limitByFreeMemory(answerBytes);
  const leaderBytes = shareOf(Math.min(request.maxBytes, config.fetchMaxBytes, context.fetchSize.limitBytes, memoryBytes));
  let leadersLeft = sources.size - Number(sources.has(nodeId));
  // The memory is reserved before any read, because a later reservation could wait for memory that this same fetch holds.
  const reserved = isWaiting ? MemoryReservation.none : await MemoryReservation.take(budgets, leadersLeft * leaderBytes, context.signal);
  const waiting = new AbortController();
  const endWaiting = (): void => waiting.abort(new Error("the fetch no longer waits"));
  const stopListening = onAbort(context.draining, endWaiting);
  if (context.draining.aborted) endWaiting();
  const sourceContext = { ...context, draining: waiting.signal };
  const partitions = request.partitions.map(() => NOTHING_FETCHED);
  let here: FetchAnswer | undefined;
  const reads = Array.from(sources, async ([source, positions]): Promise<void> => {
    const part = { ...request, minBytes: 1, partitions: positions.map((at) => request.partitions[at] as FetchPartition) };
    const fetched =
      source === nodeId
        ? (here = await operations.call("fetch", sourceContext, { ...part, maxBytes: shareOf(request.maxBytes), fromAnyReplica: true }))
            .partitions
        : await fetchFromLeader(broker, sourceContext, source, { ...part, maxBytes: leaderBytes }).finally(() =>
            reserved.shrinkTo(--leadersLeft * leaderBytes),
          );
    for (const [i, at] of positions.entries()) partitions[at] = fetched[i] as FetchedPartition;
    if (isWaiting) endWaiting();
  });
  const failure = (await Promise.allSettled(reads)).find((read) => read.status === "rejected");
  stopListening();
  const bytes = partitions.reduce((sum, each) => sum + each.bytes, 0);
  // The records of other brokers are already in memory, so they are counted even if that exceeds the budgets.
  const memory = MemoryReservation.overdraw(budgets, bytes - (here?.bytes ?? 0));
  const release = (isUnused: boolean): void => {
    here?.release(isUnused);
    memory.shrinkTo(0);
  };
  if (failure === undefined) return { partitions, bytes, release };
  release(true);
  throw failure.reason;
}
