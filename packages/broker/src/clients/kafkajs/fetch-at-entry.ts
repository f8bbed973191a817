import { delay } from "@ottla/host";
import { ProtocolError } from "@ottla/protocol";
import { RACK_AWARE_SELECTOR } from "@ottla/settings";
import type { RequestContext } from "../../operations/context.ts";
import { isNotLeaderError } from "../../operations/find-partition.ts";
import {
  type FetchAnswer,
  type FetchedPartition,
  type FetchPartition,
  type FetchRequest,
  FETCH_WAIT_MAX_MS,
} from "../../operations/records/fetch.ts";
import { NOTHING_FETCHED } from "../../operations/records/read-partitions.ts";
import { chooseSources, failedAtFollower, readSources } from "./fetch-sources.ts";
import type { RelayComponents } from "./leader-requests.ts";

const PAUSE_MIN_MS = 100;
const PAUSE_MAX_MS = 1000;

/**
 * Fetch for a client whose entry broker this is. A change of leaders is hidden from the client unless it outlasts the fetch, because kafkajs
 * would rejoin its group.
 * @param mayHaveLostCoordinator asked before and after each wait; if it returns true, the fetch fails
 */
export async function fetchAtEntry(
  broker: RelayComponents,
  context: RequestContext,
  asked: FetchRequest,
  mayHaveLostCoordinator: () => boolean,
): Promise<FetchAnswer> {
  const { clock, config } = broker.components;
  // The client's rack is ignored if it is this broker's own, because the leader would redirect the client here, in a loop.
  const mayRedirect = config.replicaSelectorClass === RACK_AWARE_SELECTOR && asked.rack !== config.brokerRack;
  const request = { ...asked, rack: mayRedirect ? asked.rack : "" };
  // As on Kafka, a fetch for no bytes does not wait.
  const waitMs = Math.min(request.minBytes, request.maxBytes) > 0 ? Math.min(request.maxWaitMs, FETCH_WAIT_MAX_MS) : 0;
  const untilMs = clock.monotonicMs() + waitMs;
  const leftMs = (): number => (context.draining.aborted ? 0 : Math.max(0, Math.floor(untilMs - clock.monotonicMs())));
  const failedHere = new Set<FetchPartition>();
  for (;;) {
    if (mayHaveLostCoordinator()) return failedFetch(asked);
    const { answer, hasWaited } = await readAndWait(broker, context, request, failedHere, leftMs);
    if (answer.partitions.some(hasNews))
      return { ...answer, partitions: answer.partitions.map((each) => (isChangingLeader(each) ? NOTHING_FETCHED : each)) };
    const mustFail = mayHaveLostCoordinator();
    if (!mustFail && (leftMs() === 0 || (hasWaited && !answer.partitions.some(isChangingLeader)))) return answer;
    answer.release(true);
    if (mustFail) return failedFetch(asked);
    request.onWait?.();
    // The leaders are asked again after a pause. It grows, because many consumers may be idle.
    await delay(clock, Math.min(Math.max(PAUSE_MIN_MS, waitMs - leftMs()), PAUSE_MAX_MS, leftMs()), context.signal);
  }
}

/**
 * Reads all partitions, and waits once if none has records. It does not wait at other brokers while a leader changes, or while too many
 * fetches wait there already.
 * @param failedHere the partitions whose replica on this broker has failed during this fetch; it grows if more do
 */
async function readAndWait(
  broker: RelayComponents,
  context: RequestContext,
  request: FetchRequest,
  failedHere: Set<FetchPartition>,
  leftMs: () => number,
): Promise<{ readonly answer: FetchAnswer; readonly hasWaited: boolean }> {
  const { components, leaderRequests, operations } = broker;
  const sources = chooseSources(components, context, request, failedHere);
  let hasWaited = sources.keys().every((source) => source === components.nodeId);
  // Other brokers are first asked without a wait. Otherwise the quickest would always end the fetch before the others have answered.
  let answer = hasWaited
    ? await operations.call("fetch", context, { ...request, maxWaitMs: leftMs(), fromAnyReplica: true })
    : await readSources(broker, context, { ...request, maxWaitMs: 0 }, sources);
  const isQuiet = !answer.partitions.some((each) => hasNews(each) || isChangingLeader(each));
  if (!hasWaited && isQuiet && leftMs() > 0 && leaderRequests.hasRoomToWait) {
    answer.release(true);
    answer = await readSources(broker, context, { ...request, maxWaitMs: leftMs() }, sources);
    hasWaited = true;
  }
  const failed = failedAtFollower(components, request, sources, answer).filter((each) => !failedHere.has(each));
  if (failed.length === 0) return { answer, hasWaited };
  answer.release(true);
  for (const each of failed) failedHere.add(each);
  return readAndWait(broker, context, request, failedHere, leftMs);
}

/** A response that makes kafkajs refresh its metadata and look for its coordinator. */
export function failedFetch({ partitions }: FetchRequest): FetchAnswer {
  const error = new ProtocolError("NOT_LEADER_OR_FOLLOWER", "A broker has failed or is stopping: refresh the metadata");
  return { partitions: partitions.map(() => ({ ...NOTHING_FETCHED, error })), bytes: 0, release: () => {} };
}

function isChangingLeader({ error }: FetchedPartition): boolean {
  return error !== null && (isNotLeaderError(error) || error.error === "OFFSET_NOT_AVAILABLE");
}

function hasNews(fetched: FetchedPartition): boolean {
  return fetched.bytes > 0 || fetched.preferredReplica >= 0 || (fetched.error !== null && !isChangingLeader(fetched));
}
