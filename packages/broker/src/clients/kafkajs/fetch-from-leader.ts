import { requiredRights } from "@ottla/metadata";
import { countRecords, errorName, pb, ProtocolError, services, uuidToBytes } from "@ottla/protocol";
import { topicAuthorizer } from "../../access/checks.ts";
import type { RequestContext } from "../../operations/context.ts";
import type { FetchedPartition, FetchRequest } from "../../operations/records/fetch.ts";
import { NOTHING_FETCHED } from "../../operations/records/read-partitions.ts";
import { clientKey } from "../../operations/topics/topic-clients.ts";
import type { RelayComponents } from "./leader-requests.ts";

/** How long a leader may be silent beyond the fetch's own wait. */
const SILENCE_MS = 10_000;

/**
 * Fetches from another broker for a client of this one, and counts the records for that client.
 * @param context its `draining` signal cancels the fetch
 * @returns the results in the order of the request, with NOT_LEADER_OR_FOLLOWER if the leader has not answered
 */
export async function fetchFromLeader(
  { components, leaderRequests }: RelayComponents,
  context: RequestContext,
  leader: number,
  request: FetchRequest,
): Promise<FetchedPartition[]> {
  const { clock, nodeId } = components;
  const { maxWaitMs, minBytes, maxBytes, rack, partitions } = request;
  const message = pb.FetchRequest.encode({
    correlationId: 1,
    maxWaitMs,
    minBytes,
    maxBytes,
    isolation: context.isolation === "read_committed" ? 1 : 0,
    rack,
    partitions: partitions.map(({ topicId, partition, fetchOffset, maxBytes: partitionBytes, leaderEpoch }) => ({
      topicId: uuidToBytes(topicId),
      partition,
      fetchOffset,
      maxBytes: Math.max(0, partitionBytes),
      leaderEpoch,
      lastEpoch: undefined,
      fromLeader: false,
    })),
  });
  const signal = AbortSignal.any([context.signal, context.draining]);
  const asking = { leader, partitions, service: services.fetch, message: [message], silenceMs: maxWaitMs + SILENCE_MS, signal };
  const response = await leaderRequests.ask(asking);
  const answers = typeof response === "string" ? [] : pb.FetchResponse.decode(response).partitions;
  if (answers.length !== partitions.length) {
    const text = `Broker ${nodeId} got no response from broker ${leader}, which leads the partition: refresh the metadata and try again`;
    const error = signal.aborted ? null : new ProtocolError("NOT_LEADER_OR_FOLLOWER", text);
    return partitions.map(() => ({ ...NOTHING_FETCHED, error }));
  }
  // The leader sees only this broker. The client's rights are checked after the wait, because it may have lost them meanwhile.
  const authorizationErrorFor = topicAuthorizer(components, context, requiredRights.fetch);
  return partitions.map(({ topicId }, at) => {
    const refusal = authorizationErrorFor?.(topicId) ?? null;
    if (refusal !== null) return { ...NOTHING_FETCHED, error: refusal };
    const fetched = resultOf(answers[at] as pb.FetchedPartition);
    context.quota.charge(requiredRights.fetch.quota, fetched.bytes);
    components.partitions.clients.record(topicId, clientKey(context, "read"), clock.wallMs(), countRecords(fetched.records), fetched.bytes);
    return fetched;
  });
}

function resultOf(answer: pb.FetchedPartition): FetchedPartition {
  const { errorCode, errorMessage, highWatermark, lastStableOffset, logStartOffset, leaderEpoch, aborted, records } = answer;
  return {
    ...NOTHING_FETCHED,
    error: errorCode === 0 ? null : new ProtocolError(errorName(errorCode), errorMessage),
    highWatermark,
    lastStableOffset,
    logStartOffset,
    leaderEpoch,
    preferredReplica: answer.preferredReplica ?? -1,
    aborted,
    records: records.length > 0 ? [records] : [],
    bytes: records.length,
  };
}
