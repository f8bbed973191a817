import { delay, getOrCreate, messageOf } from "@ottla/runtime";
import { pb, ProtocolError, uuidFromBytes, uuidToBytes } from "@ottla/protocol";
import { type Cluster, untilSilentFor } from "../connection/cluster.ts";
import { errorOfResponse } from "../response-error.ts";
import { type HeldRecordId, partitionKey } from "./held-record.ts";

/** How long one ShareAcknowledge request may wait while no bytes move. */
const TIMEOUT_MS = 10_000;
const RETRY_MS = 200;
/** An upper bound of the size of one acknowledgement in a request, with its partition and its share of the other fields. */
const ACK_BYTES = 128;

/**
 * An acknowledgement: accept, release, reject or renew. A release delays the redelivery by `pauseMs`; with `untouched`, the delivery is not
 * counted.
 */
export type Outcome = Pick<pb.ShareOutcome, "kind"> &
  Partial<Pick<pb.ShareOutcome, "pauseMs" | "untouched" | "deliveries" | "lockId" | "deadLettered">>;

/** A record, with the broker that keeps its lock. */
type AckTarget = Pick<HeldRecordId, "at" | "offset" | "node">;

/** An acknowledgement that the broker has not confirmed yet. */
interface PendingAck {
  readonly held: AckTarget;
  /** The broker that the acknowledgement is for. The record's lock may move to another one meanwhile. */
  readonly node: number;
  readonly outcome: Outcome;
  /** The deadline for retries while the broker is unreachable, on the monotonic clock. */
  readonly untilMs: number;
  /** Called with null once the broker has applied the acknowledgement, otherwise with the error. */
  readonly settle: (why: ProtocolError | null) => void;
}

/**
 * Sends the acknowledgements of a share consumer (KIP-932). One batch is in flight to each broker at a time, and acknowledgements made
 * meanwhile go into the next.
 */
export class Acknowledger {
  readonly #cluster: Cluster;
  readonly #group: string;
  readonly #memberId: string;
  /** The acknowledgements that are not sent yet, by broker id. */
  readonly #waiting = new Map<number, PendingAck[]>();
  /** The running send loops, by broker id. */
  readonly #sending = new Map<number, Promise<void>>();
  /** By broker id, the retriable error of the last request, if it had one. */
  readonly #lastErrors = new Map<number, ProtocolError>();
  /** No request is retried after this time, because the consumer is closing. */
  #endMs = Infinity;

  constructor(cluster: Cluster, group: string, memberId: string) {
    this.#cluster = cluster;
    this.#group = group;
    this.#memberId = memberId;
  }

  /**
   * Acknowledges a record. Resolves with null once the broker has applied that, otherwise with the error, as when the lock was lost before.
   * @param withinMs how long to retry while the broker is unreachable and still leads the partition
   */
  acknowledge(held: AckTarget, outcome: Outcome, withinMs = TIMEOUT_MS): Promise<ProtocolError | null> {
    const untilMs = this.#cluster.host.clock.monotonicMs() + withinMs;
    const { node } = held;
    return new Promise((settle) => {
      getOrCreate(this.#waiting, node, () => []).push({ held, node, outcome, untilMs, settle });
      if (!this.#sending.has(node)) this.#sending.set(node, this.#send(node));
    });
  }

  /** Why the acknowledgements for the broker are being retried, if they are. */
  lastError(node: number): ProtocolError | undefined {
    return this.#lastErrors.get(node);
  }

  /**
   * Resolves when all acknowledgements have succeeded or failed. Call this when the consumer closes: retries end after one more timeout.
   */
  async flush(): Promise<void> {
    this.#endMs = Math.min(this.#endMs, this.#cluster.host.clock.monotonicMs() + TIMEOUT_MS);
    while (this.#sending.size > 0) await Promise.all(this.#sending.values());
  }

  /** Whether there is time for a pause and another attempt before a deadline, and before the consumer has closed. */
  mayRetryUntil(untilMs: number): boolean {
    const { host, closing } = this.#cluster;
    return !closing.aborted && host.clock.monotonicMs() + RETRY_MS < Math.min(untilMs, this.#endMs);
  }

  /** Tells brokers that this member is leaving. They release the records that it holds, and complete its waiting fetch. */
  async leave(nodes: Iterable<number>): Promise<void> {
    await Promise.all(
      Array.from(nodes, (node) =>
        this.#call(node, [], true).catch((error: unknown) =>
          this.#cluster.logger.info(
            { node, error: messageOf(error) },
            "cannot tell a broker that this consumer is leaving; its record locks will expire",
          ),
        ),
      ),
    );
  }

  async #send(node: number): Promise<void> {
    // Yield first, so that acknowledgements made at the same moment go into one request.
    await Promise.resolve();
    for (let batch = this.#waiting.get(node); batch !== undefined; batch = this.#waiting.get(node)) {
      const maxAcks = Math.floor(this.#cluster.maxRequestBytes / ACK_BYTES);
      if (batch.length > maxAcks) this.#waiting.set(node, batch.splice(maxAcks));
      else this.#waiting.delete(node);
      await this.#sendBatch(node, batch);
    }
    this.#sending.delete(node);
  }

  async #sendBatch(node: number, batch: readonly PendingAck[]): Promise<void> {
    for (let remaining = batch; remaining.length > 0;) {
      try {
        return await this.#sendOnce(node, remaining);
      } catch (error) {
        const why = error instanceof ProtocolError ? error : new ProtocolError("UNKNOWN_SERVER_ERROR", messageOf(error));
        if (why.retriable) this.#lastErrors.set(node, why);
        const toRetry: PendingAck[] = [];
        for (const one of remaining) {
          if (why.retriable && this.#isWorthRetrying(one)) toRetry.push(one);
          else one.settle(why);
        }
        remaining = toRetry;
        if (remaining.length > 0) await delay(this.#cluster.host.clock, RETRY_MS);
      }
    }
  }

  /** @throws Error when the request has failed as a whole; then no acknowledgement of the batch is settled */
  async #sendOnce(node: number, batch: readonly PendingAck[]): Promise<void> {
    const { partitions } = await this.#call(node, groupByPartition(batch), false);
    this.#lastErrors.delete(node);
    const errors = new Map<string, pb.SharePartitionOutcome>();
    for (const failed of partitions) {
      const topicId = uuidFromBytes(failed.topicId);
      errors.set(partitionKey({ topicId, partition: failed.partition }), failed);
      if (failed.leader !== undefined) this.#cluster.metadata.applyLeaderHint(topicId, failed.partition, failed.leader);
    }
    // If the lock of one record is lost, all acknowledgements of its partition fail with INVALID_RECORD_STATE. Each is then resent alone.
    const failedByLostLock: PendingAck[] = [];
    const hasRenewal = batch.some(isRenewal);
    // In a group that allows no renewals, one renewal fails all acknowledgements of its partition with INVALID_REQUEST. The others are
    // resent without it.
    const failedByRenewal: PendingAck[] = [];
    for (const one of batch) {
      const { errorCode = 0, errorMessage = "" } = errors.get(partitionKey(one.held.at)) ?? {};
      const error = errorCode === 0 ? null : errorOfResponse({ errorCode, errorMessage });
      if (error?.retriable === true) this.#lastErrors.set(node, error);
      if (error?.error === "INVALID_RECORD_STATE" && batch.length > 1) failedByLostLock.push(one);
      else if (error?.error === "INVALID_REQUEST" && hasRenewal && !isRenewal(one)) failedByRenewal.push(one);
      else one.settle(error);
    }
    // Resend in parallel: with a slow broker, more locks would expire during sequential requests.
    await Promise.all([this.#sendBatch(node, failedByRenewal), ...failedByLostLock.map((one) => this.#sendBatch(node, [one]))]);
  }

  /** Whether the broker may still have the lock of this record, so that a retry is worthwhile. */
  #isWorthRetrying({ held, node, untilMs }: PendingAck): boolean {
    return this.mayRetryUntil(untilMs) && this.#cluster.metadata.partition(held.at.topicId, held.at.partition)?.leader === node;
  }

  /** Sends one ShareAcknowledge request, without retries (`once`).
   * @param leaves whether the request also says that this member is leaving */
  #call(node: number, partitions: pb.SharePartitionOutcomes[], leaves: boolean): Promise<pb.ShareAcknowledgeAnswer> {
    const value = pb.ShareAcknowledgeCall.create({ group: this.#group, memberId: this.#memberId, partitions, leaves });
    return this.#cluster.call(
      "shareAcknowledge",
      { case: "shareAcknowledge", value },
      { node, ...untilSilentFor(leaves ? RETRY_MS * 10 : TIMEOUT_MS), once: true },
    );
  }
}

function isRenewal({ outcome }: PendingAck): boolean {
  return outcome.kind === pb.ShareOutcome_Kind.RENEW;
}

/** Groups acknowledgements by partition, with one range for consecutive records that are acknowledged in the same way. */
function groupByPartition(batch: readonly PendingAck[]): pb.SharePartitionOutcomes[] {
  const partitions = new Map<string, pb.SharePartitionOutcomes>();
  const ascending = [...batch].sort((one, other) => one.held.offset - other.held.offset);
  for (const { held, outcome } of ascending) {
    const { topicId, partition } = held.at;
    const { offset } = held;
    const { kind, pauseMs = 0, untouched = false, deliveries, lockId, deadLettered } = outcome;
    let ofPartition = partitions.get(partitionKey(held.at));
    if (!ofPartition) {
      ofPartition = { topicId: uuidToBytes(topicId), partition, outcomes: [] };
      partitions.set(partitionKey(held.at), ofPartition);
    }
    const last = ofPartition.outcomes.at(-1);
    const hasSameOutcome =
      last?.kind === kind &&
      last.pauseMs === pauseMs &&
      last.untouched === untouched &&
      last.deliveries === deliveries &&
      last.lockId === lockId &&
      last.deadLettered === deadLettered;
    if (last && hasSameOutcome && last.lastOffset + 1 === offset) last.lastOffset = offset;
    else ofPartition.outcomes.push({ firstOffset: offset, lastOffset: offset, kind, pauseMs, untouched, deliveries, lockId, deadLettered });
  }
  return [...partitions.values()];
}
