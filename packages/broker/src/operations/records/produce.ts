import { isReleasable, messageOf, releaseBuffer } from "@ottla/host";
import { requiredRights } from "@ottla/metadata";
import { type pb, ProtocolError, recordCountOf, type Uuid } from "@ottla/protocol";
import type { AppendedBatch } from "../../partition/environment.ts";
import { UnstoredDueTimeError } from "../../partition/leader/delivery-time.ts";
import type { Partition } from "../../partition/partition.ts";
import type { ProducedBatch } from "../../partition/producers/producers.ts";
import { authorizationError, topicAuthorizer } from "../../access/checks.ts";
import type { Components } from "../components.ts";
import type { RequestContext } from "../context.ts";
import { asProtocolError, findPartition, leaderHint, isNotLeaderError } from "../find-partition.ts";
import { leadershipEnded, type PreparedBatch } from "./batch-preparation.ts";
import { withoutStackTracesIfMany } from "../../bulk.ts";
import { clientKey } from "../topics/topic-clients.ts";
import { isTransactional, type ProducerOfBatch } from "../transactions/transaction-starts.ts";

export interface ProduceRequest {
  /** -1, 0 or 1. */
  readonly acks: number;
  readonly timeoutMs: number;
  /** Size of the message that carries the batches. */
  readonly bytes: number;
  readonly partitions: readonly ProducePartition[];
  /** The producer, which matters only for batches that belong to a transaction. */
  readonly producer: ProducerOfBatch;
}

export interface ProducePartition {
  readonly topicId: Uuid;
  /** Name or id of the topic, as in the producer's request. */
  readonly topic: string;
  readonly partition: number;
  readonly records: Uint8Array;
  /** The error if the batch was already rejected by an earlier step; otherwise null. */
  readonly refusal: ProtocolError | null;
  /** A recent batch of the producer with the same sequence number, if the caller has found that this batch is no retry of it. */
  readonly reusesSequenceOf?: ProducedBatch;
}

/**
 * A batch that was rejected. The outcome is `unknown` if the log has failed: then the broker cannot tell whether the batch is a duplicate
 * of one that was appended.
 */
export interface RefusedBatch {
  readonly error: ProtocolError;
  readonly outcome: "not-appended" | "unknown";
  readonly leader: pb.LeaderHint | undefined;
}

export type ProducedPartition = RefusedBatch | (AppendedBatch & { readonly logStartOffset: number });

/** In the order of the request. */
export type ProduceResults = ProducedPartition[] | Promise<ProducedPartition[]>;

type Outcome = ProducedPartition | Promise<ProducedPartition>;

type ProduceComponents = Components<
  "access" | "batchPreparation" | "clock" | "controllerLink" | "image" | "logger" | "nodeId" | "partitions" | "transactionStarts"
>;

/** What the steps of all batches of one request share. */
interface ProduceCall {
  readonly components: ProduceComponents;
  readonly context: RequestContext;
  readonly request: ProduceRequest;
  readonly timeoutMs: number;
  readonly authorizer: ReturnType<typeof produceAuthorizer>;
}

/** Longest wait for an acknowledgement, whatever timeout the client asks for. */
export const TIMEOUT_MAX_MS = 300_000;

/**
 * Appends the batches of a produce request, each in the four steps below. The batches of a partition are appended in the order of the
 * calls, even if one must be decompressed first and is appended after this function returns. Each acknowledgement comes later, through
 * `acknowledged`. If that resolves with an error, it is unknown whether the batch survives.
 */
export function produce(components: ProduceComponents, context: RequestContext, request: ProduceRequest): ProduceResults {
  context.quota.charge(requiredRights.produce.quota, request.bytes);
  const call: ProduceCall = {
    components,
    context,
    request,
    timeoutMs: Math.min(request.timeoutMs, TIMEOUT_MAX_MS),
    authorizer: produceAuthorizer(components, context, request),
  };
  const outcomes = withoutStackTracesIfMany(request.partitions.length, () => request.partitions.map((batch) => authorize(call, batch)));
  return outcomes.every(isResolved) ? outcomes : Promise.all(outcomes.map((outcome) => Promise.resolve(outcome)));
}

/**
 * Frees the message of a request once all its batches are copied into their logs, or rejected.
 * @param produced what {@link produce} returned for them
 */
export function releaseWhenAppended(message: Uint8Array, produced: ProduceResults): void {
  if (!(produced instanceof Promise)) releaseBuffer(message);
  else if (isReleasable(message))
    produced.then(
      () => releaseBuffer(message),
      // Other batches may still be waiting, so the message is not reused. The caller reports the error.
      () => {},
    );
}

/** Step 1: checks that the client may write to the topic. */
function authorize(call: ProduceCall, batch: ProducePartition): Outcome {
  const denied = call.authorizer === null ? null : call.authorizer(batch.topicId);
  // An unauthorized batch is not added to `refusedBatches`: otherwise its client could block another producer by sending that producer's
  // id.
  if (denied !== null) return { error: denied, outcome: "not-appended", leader: undefined };
  return verifyTransaction(call, batch);
}

/** Step 2: if the batch begins a transaction in its partition, verifies with the controllers that the transaction is open. */
function verifyTransaction(call: ProduceCall, batch: ProducePartition): Outcome {
  const { components, context, request, timeoutMs } = call;
  const partition = batch.refusal === null ? components.partitions.get(batch.topicId, batch.partition) : undefined;
  // The batch is already rejected, or this broker is not the leader. The last step turns both into an error result.
  if (partition === undefined || partition.leader === null) return append(call, batch, null, null);
  const queued = components.transactionStarts.appendInOrder(
    components,
    context,
    partition,
    batch.records,
    batch.reusesSequenceOf === undefined ? request.producer : { ...request.producer, reusesSequence: true },
    timeoutMs,
    ({ transaction, refusal }) =>
      refusal === null ? prepare(call, batch, partition, transaction) : append(call, { ...batch, refusal }, null, null),
  );
  return queued ?? prepare(call, batch, partition, null);
}

/** Step 3: checks compressed records and schema ids, and recompresses the batch if the topic has another codec.
 * @param transaction the number of the producer's open transaction, if the controllers were asked for it */
function prepare(call: ProduceCall, batch: ProducePartition, partition: Partition, transaction: number | null): Outcome {
  return call.components.batchPreparation.appendInOrder(partition, batch.records, (prepared) => {
    const { records, refusal } = prepared;
    return append(call, records === batch.records && refusal === null ? batch : { ...batch, records, refusal }, transaction, prepared);
  });
}

/** Step 4: appends the batch to the log. A rejected batch is remembered, so that a later batch of its producer does not overtake it. */
function append(call: ProduceCall, batch: ProducePartition, transaction: number | null, prepared: PreparedBatch | null): Outcome {
  const { components, context, request, timeoutMs } = call;
  const { topicId, topic, partition: index, records, refusal } = batch;
  const { refusedBatches, clients } = components.partitions;
  const nowMs = components.clock.wallMs();
  try {
    if (refusal !== null) throw refusal;
    if (request.acks !== -1 && request.acks !== 0 && request.acks !== 1) {
      throw new ProtocolError("INVALID_REQUIRED_ACKS", `Cannot produce with acks=${request.acks}: it must be -1 (all), 1 or 0`);
    }
    const partition = findPartition(components, topicId, index);
    const { baseOffset, appendTimeMs, acknowledged } = partition.produce(records, {
      acks: request.acks,
      timeoutMs,
      nowMs,
      refusedBefore: refusedBatches.lookupFor(topic, index),
      transaction,
      checked: prepared?.checked ?? null,
      refusalUnlessDuplicate: prepared?.schemaError ?? null,
      reusesSequenceOf: batch.reusesSequenceOf,
    });
    refusedBatches.onAccepted(topic, index, records);
    clients.record(topicId, clientKey(context, "write"), nowMs, recordCountOf(records), records.length);
    return { baseOffset, appendTimeMs, acknowledged, logStartOffset: partition.startOffset };
  } catch (cause) {
    if (cause instanceof UnstoredDueTimeError && refusal === null) return appendOnceKept(call, batch, transaction, prepared, cause);
    refusedBatches.add(topic, index, records);
    // A producer whose batches are rejected, or forwarded to the leader, uses the topic too.
    clients.record(topicId, clientKey(context, "write"), nowMs, 0, 0);
    if (!(cause instanceof ProtocolError))
      components.logger.error(
        { err: cause, peer: context.peer, topicId, partition: index },
        `Cannot append to partition ${index} of topic ${topic}`,
      );
    const error = asProtocolError(cause);
    const outcome = error.error === "KAFKA_STORAGE_ERROR" && !error.notAppended ? "unknown" : "not-appended";
    return { error, outcome, leader: isNotLeaderError(error) ? leaderHint(components, topicId, index) : undefined };
  }
}

/** Appends a job that is due beyond the default retention, after the controllers have stored that the topic must be kept for it. */
async function appendOnceKept(
  call: ProduceCall,
  batch: ProducePartition,
  transaction: number | null,
  prepared: PreparedBatch | null,
  unstored: UnstoredDueTimeError,
): Promise<ProducedPartition> {
  const partition = findPartition(call.components, batch.topicId, batch.partition);
  const leader = partition.requireLeader();
  let refusal: ProtocolError | null;
  try {
    refusal = (await leader.replica.environment.shareHolds.keepJobsUntil(leader, unstored.dueMs)) ? null : unstored;
  } catch (error) {
    const text = `Cannot append to ${leader.replica.name} until the controllers have stored when its delayed jobs are due; try again: ${messageOf(error)}`;
    refusal = new ProtocolError("NOT_ENOUGH_REPLICAS", text, { notAppended: true });
  }
  return append(call, { ...batch, refusal: partition.leader === leader ? refusal : leadershipEnded(partition) }, transaction, prepared);
}

/**
 * Like {@link topicAuthorizer}, but if the request has a transactional batch and the client may not use the transactional id, every topic
 * gets that error. Null if the cluster has no authorizer.
 */
export function produceAuthorizer(
  components: Components<"access" | "image">,
  context: RequestContext,
  { partitions, producer }: ProduceRequest,
): ((topicId: Uuid) => ProtocolError | null) | null {
  const authorizer = topicAuthorizer(components, context, requiredRights.produce);
  if (authorizer === null || !partitions.some(({ records }) => isTransactional(records))) return authorizer;
  const idDenied = authorizationError(components, context, requiredRights.produce, "transactionalId", producer.transactionalId);
  return idDenied === null ? authorizer : () => idDenied;
}

function isResolved(outcome: Outcome): outcome is ProducedPartition {
  return !(outcome instanceof Promise);
}
