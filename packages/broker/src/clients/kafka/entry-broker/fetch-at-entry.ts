import { delay, onAbort } from "@ottla/host";
import { requiredRights } from "@ottla/metadata";
import { ProtocolError } from "@ottla/protocol";
import { RACK_AWARE_SELECTOR } from "@ottla/settings";
import { topicAuthorizer } from "../../../access/checks.ts";
import type { Components } from "../../../operations/components.ts";
import type { RequestContext } from "../../../operations/context.ts";
import { isNotLeaderError } from "../../../operations/find-partition.ts";
import { MemoryReservation } from "../../../operations/memory-reservation.ts";
import { limitByFreeMemory, SMALL_FETCH_BYTES } from "../../../operations/records/fetch-memory.ts";
import {
  type FetchAnswer,
  type FetchedPartition,
  type FetchPartition,
  type FetchRequest,
  FETCH_WAIT_MAX_MS,
} from "../../../operations/records/fetch.ts";
import type { Isolation } from "../../../partition/reading/readable.ts";
import type { KafkaComponents } from "../api.ts";
import { fetchFromLeader, NOTHING_FETCHED } from "./fetch-from-leader.ts";
import { leaderOf } from "./leader-requests.ts";

const PAUSE_MIN_MS = 100;
const PAUSE_MAX_MS = 1000;

/** By broker: the positions, in the request, of the partitions that are read there. */
type Sources = ReadonlyMap<number, readonly number[]>;

/**
 * Fetch for a client whose entry broker this is. A partition is read here if this broker has an in-sync replica, and otherwise at its
 * leader. A change of leaders is hidden from the client unless it outlasts the fetch, because kafkajs would rejoin its group.
 */
export async function fetchAtEntry(broker: KafkaComponents, context: RequestContext, asked: FetchRequest): Promise<FetchAnswer> {
  // kafkajs sends no leader epochs. A client that does has seen the real leaders, and must learn when they change.
  if (asked.partitions.some(({ leaderEpoch }) => leaderEpoch !== -1)) return broker.operations.call("fetch", context, asked);
  const { components } = broker;
  const { clock, config, nodeId } = components;
  // The rack is kept only if the client can be sent to another broker. Otherwise a leader might send it to this one, again and again.
  const mayRedirect = config.replicaSelectorClass === RACK_AWARE_SELECTOR && asked.rack !== config.brokerRack;
  const request = { ...asked, rack: mayRedirect ? asked.rack : "" };
  // As on Kafka, a fetch for no bytes does not wait.
  const waitMs = Math.min(request.minBytes, request.maxBytes) > 0 ? Math.min(request.maxWaitMs, FETCH_WAIT_MAX_MS) : 0;
  const untilMs = clock.monotonicMs() + waitMs;
  const leftMs = (): number => (context.draining.aborted ? 0 : Math.max(0, Math.floor(untilMs - clock.monotonicMs())));
  const failedHere = new Set<FetchPartition>();
  // Other brokers are first asked without a wait. Otherwise the quickest would always end the fetch before the others have answered.
  let areAllRead = false;
  for (;;) {
    const sources = chooseSources(components, context, request, failedHere);
    const areAllHere = sources.keys().every((source) => source === nodeId);
    const answer: FetchAnswer = areAllHere
      ? await broker.operations.call("fetch", context, { ...request, maxWaitMs: leftMs(), fromAnyReplica: true })
      : await readSources(broker, context, { ...request, maxWaitMs: areAllRead ? leftMs() : 0 }, sources);
    const failed = failedAtFollower(components, request, sources, answer).filter((each) => !failedHere.has(each));
    if (failed.length > 0) {
      for (const each of failed) failedHere.add(each);
      answer.release(true);
      areAllRead = false;
      continue;
    }
    if (answer.partitions.some(hasNews))
      return { ...answer, partitions: answer.partitions.map((each) => (isChangingLeader(each) ? NOTHING_FETCHED : each)) };
    const isLeaderChanging = answer.partitions.some(isChangingLeader);
    // A fetch waits only once. Whatever has ended that wait early, such as the client's leaving, would end the next one too.
    if (leftMs() === 0 || ((areAllHere || areAllRead) && !isLeaderChanging)) return answer;
    answer.release(true);
    request.onWait?.();
    // A fetch that cannot wait at the leaders asks them again after a pause. The pause grows, because many consumers may be idle.
    areAllRead = broker.leaderRequests.hasRoomToWait && !isLeaderChanging;
    const pauseMs = Math.min(Math.max(PAUSE_MIN_MS, waitMs - leftMs()), PAUSE_MAX_MS, leftMs());
    if (!areAllRead) await delay(clock, pauseMs, context.signal);
  }
}

/** The partitions whose replica on this broker has failed, for example on damaged records, and whose leader may still serve them. */
function failedAtFollower(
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

function isChangingLeader({ error }: FetchedPartition): boolean {
  return error !== null && (isNotLeaderError(error) || error.error === "OFFSET_NOT_AVAILABLE");
}

function hasNews(fetched: FetchedPartition): boolean {
  return fetched.bytes > 0 || fetched.preferredReplica >= 0 || (fetched.error !== null && !isChangingLeader(fetched));
}

type SourceComponents = Components<"access" | "controllerLink" | "image" | "nodeId" | "partitions">;

/** Partitions that cannot be read anywhere are assigned to this broker, whose fetch then returns the error. */
function chooseSources(
  components: SourceComponents,
  context: RequestContext,
  { partitions, rack }: FetchRequest,
  failedHere: ReadonlySet<FetchPartition>,
): Sources {
  const { controllerLink, nodeId } = components;
  const authorizationErrorFor = topicAuthorizer(components, context, requiredRights.fetch);
  // A broker that is cut off does not learn that it has left the ISR. And only a leader can send a client to a replica in its own rack.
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
  const { answerBytes, config, nodeId } = components;
  const budgets = [context.quota.answerBytes, answerBytes];
  const isWaiting = request.maxWaitMs > 0;
  const shareOf = (bytes: number): number => Math.max(1, Math.floor(bytes / sources.size));
  // A fetch that waits asks the leaders for little and reserves nothing, so that idle consumers hold no memory.
  const memoryBytes = isWaiting ? SMALL_FETCH_BYTES : limitByFreeMemory(answerBytes);
  const leaderBytes = shareOf(Math.min(request.maxBytes, config.fetchMaxBytes, context.fetchSize.limitBytes, memoryBytes));
  let leadersLeft = sources.size - Number(sources.has(nodeId));
  // The memory is reserved before any read. Later it might wait for the records that were read here, which are held until the response.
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
  // The records of other brokers have already arrived, so they cannot wait for memory.
  const memory = MemoryReservation.overdraw(budgets, bytes - (here?.bytes ?? 0));
  const release = (isUnused: boolean): void => {
    here?.release(isUnused);
    memory.shrinkTo(0);
  };
  if (failure === undefined) return { partitions, bytes, release };
  release(true);
  throw failure.reason;
}
