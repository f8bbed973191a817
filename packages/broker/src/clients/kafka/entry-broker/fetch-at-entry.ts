import { delay } from "@ottla/host";
import { requiredRights } from "@ottla/metadata";
import { ProtocolError } from "@ottla/protocol";
import { topicAuthorizer } from "../../../access/checks.ts";
import type { Components } from "../../../operations/components.ts";
import type { RequestContext } from "../../../operations/context.ts";
import { isNotLeaderError } from "../../../operations/find-partition.ts";
import { MemoryReservation } from "../../../operations/memory-reservation.ts";
import {
  type FetchAnswer,
  type FetchedPartition,
  type FetchPartition,
  type FetchRequest,
  FETCH_WAIT_MAX_MS,
} from "../../../operations/records/fetch.ts";
import type { KafkaComponents } from "../api.ts";
import { fetchFromLeader, NOTHING_FETCHED } from "./fetch-from-leader.ts";
import { leaderOf } from "./leader-requests.ts";

const RETRY_PAUSE_MS = 100;

/** By broker: the positions, in the request, of the partitions that are read there. */
type Sources = ReadonlyMap<number, readonly number[]>;

/**
 * Fetch for a client whose entry broker this is. A partition is read here if this broker has an in-sync replica, and otherwise at its
 * leader. A change of leaders is hidden from the client unless it outlasts the fetch, because kafkajs would rejoin its group.
 */
export async function fetchAtEntry(broker: KafkaComponents, context: RequestContext, request: FetchRequest): Promise<FetchAnswer> {
  const { clock, nodeId } = broker.components;
  const untilMs = clock.monotonicMs() + Math.min(request.maxWaitMs, FETCH_WAIT_MAX_MS);
  const leftMs = (): number => (context.draining.aborted ? 0 : Math.max(0, Math.floor(untilMs - clock.monotonicMs())));
  // Other brokers are first asked without a wait. Otherwise the quickest would always end the fetch before the others have answered.
  let areAllRead = false;
  for (;;) {
    const sources = chooseSources(broker.components, context, request);
    const answer: FetchAnswer = sources.keys().every((source) => source === nodeId)
      ? await broker.operations.call("fetch", context, { ...request, maxWaitMs: leftMs(), fromAnyReplica: true })
      : await readSources(broker, context, { ...request, maxWaitMs: areAllRead ? leftMs() : 0 }, sources);
    if (answer.partitions.some(hasNews))
      return { ...answer, partitions: answer.partitions.map((each) => (isChangingLeader(each) ? NOTHING_FETCHED : each)) };
    if (leftMs() === 0 || sources.size === 0) return answer;
    answer.release(true);
    request.onWait?.();
    // A fetch that cannot wait at the leaders asks them again after a pause.
    areAllRead = broker.leaderRequests.hasRoomToWait && !answer.partitions.some(isChangingLeader);
    if (!areAllRead) await delay(clock, Math.min(RETRY_PAUSE_MS, leftMs()), context.signal);
  }
}

function isChangingLeader({ error }: FetchedPartition): boolean {
  return error !== null && (isNotLeaderError(error) || error.error === "OFFSET_NOT_AVAILABLE");
}

function hasNews(fetched: FetchedPartition): boolean {
  return fetched.bytes > 0 || fetched.preferredReplica >= 0 || (fetched.error !== null && !isChangingLeader(fetched));
}

type SourceComponents = Components<"access" | "config" | "controllerLink" | "image" | "nodeId" | "partitions">;

/** Partitions that cannot be read anywhere are assigned to this broker, whose fetch then returns the error. */
function chooseSources(components: SourceComponents, context: RequestContext, { partitions, rack }: FetchRequest): Sources {
  const { config, controllerLink, nodeId } = components;
  const authorizationErrorFor = topicAuthorizer(components, context, requiredRights.fetch);
  // A broker that is cut off does not learn that it has left the ISR. And only a leader can send a client to a replica in its own rack.
  const mayUseFollowers = !controllerLink.contact.lost && (rack === "" || rack === config.brokerRack);
  return Map.groupBy(partitions.keys(), (at) => {
    const wanted = partitions[at] as FetchPartition;
    const leader = leaderOf(components, wanted);
    const isHere =
      leader < 0 ||
      leader === nodeId ||
      authorizationErrorFor?.(wanted.topicId) ||
      (mayUseFollowers && followerCanServe(components, wanted));
    return isHere ? nodeId : leader;
  });
}

function followerCanServe(
  { partitions }: Components<"partitions">,
  { topicId, partition, leaderEpoch, fetchOffset }: FetchPartition,
): boolean {
  try {
    return partitions.get(topicId, partition)?.requireFollowing(leaderEpoch, fetchOffset) !== undefined;
  } catch (error) {
    if (error instanceof ProtocolError) return false;
    throw error;
  }
}

/** Fetches from all sources at once. If they wait, the first that answers ends the wait of the others, whatever `minBytes` is. */
async function readSources(
  broker: KafkaComponents,
  context: RequestContext,
  request: FetchRequest,
  sources: Sources,
): Promise<FetchAnswer> {
  const { operations, components } = broker;
  // The leaders need slots of their own to answer, so a fetch that waits for them must not hold one.
  request.onWait?.();
  const firstAnswer = new AbortController();
  const sourceContext = { ...context, draining: AbortSignal.any([context.draining, firstAnswer.signal]) };
  const maxBytes = Math.max(0, Math.floor(request.maxBytes / sources.size));
  const partitions = request.partitions.map(() => NOTHING_FETCHED);
  let here: FetchAnswer | undefined;
  const reads = Array.from(sources, async ([source, positions]): Promise<void> => {
    const part = { ...request, minBytes: 1, maxBytes, partitions: positions.map((at) => request.partitions[at] as FetchPartition) };
    const fetched =
      source === components.nodeId
        ? (here = await operations.call("fetch", sourceContext, { ...part, fromAnyReplica: true })).partitions
        : await fetchFromLeader(broker, sourceContext, source, part);
    for (const [i, at] of positions.entries()) partitions[at] = fetched[i] as FetchedPartition;
    if (request.maxWaitMs > 0) firstAnswer.abort(new Error("another source has answered"));
  });
  const failure = (await Promise.allSettled(reads)).find((read) => read.status === "rejected");
  const bytes = partitions.reduce((sum, each) => sum + each.bytes, 0);
  // The records of other brokers have already arrived, so they cannot wait for memory.
  const memory = MemoryReservation.overdraw([context.quota.answerBytes, components.answerBytes], bytes - (here?.bytes ?? 0));
  const release = (isUnused: boolean): void => {
    here?.release(isUnused);
    memory.shrinkTo(0);
  };
  if (failure === undefined) return { partitions, bytes, release };
  release(true);
  throw failure.reason;
}
