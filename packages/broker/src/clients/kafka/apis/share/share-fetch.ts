import { delay, getOrCreate } from "@ottla/host";
import { errorName, kafka, type pb, ProtocolError, type Uuid, uuidFromBytes, uuidToBytes } from "@ottla/protocol";
import type { RequestContext } from "../../../../operations/context.ts";
import type { KafkaComponents, KafkaRequest } from "../../api.ts";
import { checkItemCount } from "../limits.ts";
import { noError, ResponseErrors } from "../response-errors.ts";
import { CurrentLeaders } from "../topic-names.ts";
import { acknowledge, type AcknowledgementResult } from "./acknowledgements.ts";
import { pacedFetch } from "./paced-fetch.ts";
import { shareError } from "./share-errors.ts";
import { checkMember, endSession, lockDurationMs } from "./share-members.ts";
import { INITIAL_EPOCH, FINAL_EPOCH, type SharedPartition, type ShareSession, type ShareSessions } from "./share-sessions.ts";

/** The longest delay of a response with SHARE_SESSION_LIMIT_REACHED. Such a response is delayed because clients retry at once. */
const REFUSED_WAIT_MAX_MS = 5_000;
const NO_RECORDS = new Uint8Array(0);

type Row = kafka.ShareFetchResponse["responses"][number]["partitions"][number];

/** Handles ShareFetch: applies the acknowledgements in the request, then acquires further records for the member. */
export async function handleShareFetch(
  sessions: ShareSessions,
  broker: KafkaComponents,
  request: KafkaRequest<kafka.ShareFetchRequest>,
): Promise<kafka.ShareFetchResponse> {
  const { components } = broker;
  const { version, context, body, pending } = request;
  checkItemCount("ShareFetch", [...body.topics, ...body.forgottenTopicsData], ({ partitions }) => partitions);
  const errors = new ResponseErrors(broker, kafka.apis.shareFetch, version);
  const group = body.groupId ?? "";
  const member = body.memberId ?? "";
  try {
    checkMember(components, context, group, member);
    // Each request must carry the next session epoch. Advance the session before the first await, so that the epochs are checked in the
    // order of arrival.
    const session = advanceSession(sessions, context, body);
    const acknowledged = await acknowledge(broker, request);
    // The fetch may wait long for records, so the memory of the request's bytes is released first.
    pending.releaseMessage();
    if (body.shareSessionEpoch === FINAL_EPOCH) endSession(sessions, components, group, member);
    // A request fetches nothing if it closes the session, renews the locks of acquired records (`isRenewAck`), or asks for 0 records.
    const wantsRecords = body.shareSessionEpoch !== FINAL_EPOCH && !body.isRenewAck && body.maxRecords > 0;
    // `pacedFetch` delays a response that has only errors, so that clients do not retry in a busy loop.
    const partitions = wantsRecords
      ? await pacedFetch(broker, context, {
          group,
          memberId: member,
          maxWaitMs: Math.max(0, body.maxWaitMs),
          deliveryLimit: undefined,
          fetchId: 0,
          lostFetchIds: [],
          maxRecords: body.maxRecords,
          maxBytes: Math.max(1, body.maxBytes),
          partitions: session.partitions.map(({ topicId, partition }) => ({ topicId: uuidToBytes(topicId), partition })),
        })
      : [];
    const leaders = new CurrentLeaders(components);
    const responses = responsesOf(acknowledged, partitions, errors, leaders);
    const acquisitionLockTimeoutMs = lockDurationMs(components, group);
    return { ...noError, acquisitionLockTimeoutMs, responses, nodeEndpoints: leaders.endpoints(context) };
  } catch (error) {
    const answer = { ...errors.fromCaught(error), acquisitionLockTimeoutMs: 0, responses: [], nodeEndpoints: [] };
    if (error instanceof ProtocolError && error.error === "SHARE_SESSION_LIMIT_REACHED")
      await delay(components.clock, Math.min(Math.max(0, body.maxWaitMs), REFUSED_WAIT_MAX_MS), context.signal);
    return answer;
  }
}

/** Merges the results of the acknowledgements and the fetched records into one entry for each partition. */
function responsesOf(
  acknowledged: readonly AcknowledgementResult[],
  partitions: readonly pb.SharedPartition[],
  errors: ResponseErrors,
  leaders: CurrentLeaders,
): kafka.ShareFetchResponse["responses"] {
  const topics = new Map<Uuid, Map<number, Row>>();
  const empty = {
    ...noError,
    acknowledgeErrorCode: 0,
    acknowledgeErrorMessage: null,
    currentLeader: {},
    records: NO_RECORDS,
    acquiredRecords: [],
  };
  const rowOf = (topicId: Uuid, partitionIndex: number): { -readonly [Field in keyof Row]: Row[Field] } => {
    const rows = getOrCreate(topics, topicId, () => new Map<number, Row>());
    return getOrCreate(rows, partitionIndex, () => ({ partitionIndex, ...empty }));
  };
  for (const { topicId, partition, error } of acknowledged) {
    const row = rowOf(topicId, partition);
    if (error === null) continue;
    const { errorCode, errorMessage } = errors.fromError(shareError(error));
    row.acknowledgeErrorCode = errorCode;
    row.acknowledgeErrorMessage = errorMessage;
    row.currentLeader = leaders.currentLeader(error, topicId, partition) ?? row.currentLeader;
  }
  for (const { topicId, partition, errorCode, errorMessage, records, taken: acquired } of partitions) {
    const id = uuidFromBytes(topicId);
    const row = rowOf(id, partition);
    row.records = records;
    row.acquiredRecords = acquired.map(({ firstOffset, lastOffset, deliveries }) => ({
      firstOffset,
      lastOffset,
      deliveryCount: deliveries,
    }));
    if (errorCode === 0) continue;
    const error = new ProtocolError(errorName(errorCode), errorMessage);
    Object.assign(row, errors.fromError(shareError(error)));
    row.currentLeader = leaders.currentLeader(error, id, partition) ?? row.currentLeader;
  }
  return Array.from(topics, ([topicId, rows]) => ({ topicId, partitions: [...rows.values()] }));
}

/**
 * Opens or continues the share session of a fetch, depending on its epoch. For FINAL_EPOCH it only looks the session up; the caller ends
 * it. The session also ends when `signal` aborts, which means that the client has disconnected.
 * @throws ProtocolError INVALID_REQUEST, and as {@link ShareSessions.advanceSession}
 */
function advanceSession(sessions: ShareSessions, { signal }: RequestContext, body: kafka.ShareFetchRequest): ShareSession {
  const { shareSessionEpoch: epoch, topics, forgottenTopicsData } = body;
  const [group, member] = [body.groupId ?? "", body.memberId ?? ""];
  if (epoch === FINAL_EPOCH) return sessions.get(group, member);
  const added = topics.flatMap(({ topicId, partitions }) => partitions.map(({ partitionIndex: partition }) => ({ topicId, partition })));
  if (epoch === INITIAL_EPOCH) {
    if (topics.some(({ partitions }) => partitions.some(({ acknowledgementBatches }) => acknowledgementBatches.length > 0)))
      throw new ProtocolError("INVALID_REQUEST", "The first fetch of a share session cannot acknowledge records: the member has none yet");
    return sessions.open(group, member, signal, added);
  }
  const forgotten = forgottenTopicsData.flatMap(({ topicId, partitions }): SharedPartition[] =>
    partitions.map((partition) => ({ topicId, partition })),
  );
  return sessions.advanceSession({ group, member, epoch }, signal, added, forgotten);
}
