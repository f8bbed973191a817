import { delay } from "@ottla/host";
import {
  BATCH_HEADER_BYTES,
  errorName,
  pb,
  ProtocolError,
  recordCountOf,
  services,
  tryReadBatchHeader,
  uuidToBytes,
} from "@ottla/protocol";
import type { RequestContext } from "../../operations/context.ts";
import { isNotLeaderError, knownLeader } from "../../operations/find-partition.ts";
import type { ProducedPartition, ProducePartition, ProduceRequest, ProduceResults } from "../../operations/records/produce.ts";
import { clientKey } from "../../operations/topics/topic-clients.ts";
import { leaderOf, type RelayComponents } from "./leader-requests.ts";
import type { StandstillWatch } from "./standstill.ts";

/** How long a batch waits for a leader that accepts it, after its first attempt has failed. */
const LEADER_WAIT_MS = 10_000;
/** How long a batch stays in the queue while this broker stops: the others may be stopping too. */
const STOPPING_WAIT_MS = 1000;
/**
 * How long a batch with an out-of-order sequence number waits for the previous batch. When the entry broker of kafkajs changes, a batch
 * sent through the new one can overtake a batch sent through the old one. If kafkajs got OUT_OF_ORDER_SEQUENCE_NUMBER for that, it would
 * reuse sequence numbers of stored batches, and lose records.
 */
const PREVIOUS_BATCH_WAIT_MS = 3000;
const RETRY_PAUSE_MS = 50;
/** Lets the leader's response to a timeout still arrive. */
const RESPONSE_SLACK_MS = 1000;
/** Limit on the batches that are on their way to leaders at a time. A single larger batch is allowed. */
const ROUND_BYTES_MAX = 4 << 20;

/** A batch that waits to be sent to its leader, because this broker does not lead the partition or has found the batch out of order. */
interface QueuedBatch {
  readonly context: RequestContext;
  readonly request: ProduceRequest;
  readonly batch: ProducePartition;
  /** When the request arrived, on the monotonic clock. */
  readonly arrivedMs: number;
  /** What the client is told if no leader takes the batch. */
  readonly refusal: ProducedPartition;
  readonly result: PromiseWithResolvers<ProducedPartition>;
  /** When the first attempt to forward it failed. */
  failedMs?: number;
  /** When a leader first found it out of order. */
  outOfOrderMs?: number;
}

/**
 * Forwards the batches of one connection to their leaders, in order, where the client would get NOT_LEADER_OR_FOLLOWER.
 *
 * Forwarding never stores a batch twice. A batch is sent on only while its client still waits for it, and only if no broker can have
 * appended it or its sequence number lets the leader detect the duplicate. Otherwise the client gets the error, and may retry by itself.
 *
 * The batches have passed this broker's ACLs and quotas, and travel as the broker's own gRPC requests, which no broker forwards again.
 * The queue needs no limit, because each request counts against the broker's memory budget until it is answered.
 */
export class Forwarder {
  readonly #broker: RelayComponents;
  readonly #standstill: StandstillWatch;
  /** By partition: how many batches are being forwarded. */
  readonly #underWay = new Map<string, number>();
  readonly #queue = new Set<QueuedBatch>();
  /** By partition: resolves when its latest batch is in the queue, or will never be. */
  readonly #placed = new Map<string, Promise<unknown>>();
  #isSending = false;

  constructor(broker: RelayComponents, standstill: StandstillWatch) {
    this.#broker = broker;
    this.#standstill = standstill;
  }

  /** Appends the batches here if possible, and otherwise at their leaders. They must stay in memory until the results are there.
   * @param appendHere the produce operation */
  produce(context: RequestContext, request: ProduceRequest, appendHere: (request: ProduceRequest) => ProduceResults): ProduceResults {
    const { components } = this.#broker;
    // The client may have given up on a request that has waited during a standstill, and its retry may be next in the socket. All batches
    // of the request are rejected, because kafkajs would send those again that this broker has appended.
    if (this.#standstill.hasJustResumed() && request.partitions.some((batch) => leaderOf(components, batch) !== components.nodeId))
      return appendHere(refusing(request, () => true));
    const arrivedMs = components.clock.monotonicMs();
    // An append writes the offset, and perhaps the time, into the header. The next leader needs what the producer has sent.
    const headers = request.partitions.map(({ records }) =>
      isIdempotent(records) ? Uint8Array.from(records.subarray(0, BATCH_HEADER_BYTES)) : null,
    );
    // A batch must not overtake those that are being forwarded, if this broker has become the leader meanwhile.
    const appended = appendHere(this.#underWay.size === 0 ? request : refusing(request, (batch) => this.#underWay.has(keyOf(batch))));
    const outcomeOf = async (batch: ProducePartition, at: number): Promise<ProducedPartition | QueuedBatch> => {
      const [result, header] = [(await appended)[at] as ProducedPartition, headers[at]];
      // Of the batches that were appended here, only an idempotent one may go to the next leader.
      const error = "error" in result ? result.error : header ? await result.acknowledged : null;
      if (error === null || !this.#shouldForward(batch, error)) return result;
      if (header) batch.records.set(header);
      this.#count(batch, 1);
      return { context, request, batch, arrivedMs, refusal: result, result: Promise.withResolvers() };
    };
    return Promise.all(request.partitions.map((batch, at) => this.#inOrder(keyOf(batch), outcomeOf(batch, at))));
  }

  /**
   * Adds a batch to the queue only after the earlier batches of its partition. When this broker loses the leadership, a new batch fails at
   * once, while an earlier one that waits for its commit fails later. The new one would otherwise be forwarded first.
   */
  async #inOrder(key: string, outcome: Promise<ProducedPartition | QueuedBatch>): Promise<ProducedPartition> {
    const placed = Promise.allSettled([this.#placed.get(key), outcome]).then(([, settled]) => {
      if (settled.status === "fulfilled" && "refusal" in settled.value) this.#enqueue(settled.value);
      if (this.#placed.get(key) === placed) this.#placed.delete(key);
    });
    this.#placed.set(key, placed);
    const decided = await outcome;
    return "refusal" in decided ? decided.result.promise : decided;
  }

  #shouldForward(batch: ProducePartition, error: ProtocolError): boolean {
    const { components } = this.#broker;
    // A replica whose log has failed reports that, even after it has lost the leadership.
    if (error.error === "KAFKA_STORAGE_ERROR") return leaderOf(components, batch) !== components.nodeId;
    // A batch with an out-of-order sequence number is queued too, so that it is tried again. If this broker is the leader, it forwards the
    // batch to itself.
    return isNotLeaderError(error) || isOutOfOrder(error);
  }

  #enqueue(queued: QueuedBatch): void {
    this.#queue.add(queued);
    if (!this.#isSending) void this.#sendAll();
  }

  /** Sends in rounds, with one request for each leader. A batch that must be sent again stays ahead of the later ones. */
  async #sendAll(): Promise<void> {
    const { components } = this.#broker;
    const { clock } = components;
    this.#isSending = true;
    // The other batches that arrive in this turn of the event loop join the first round.
    await new Promise<void>((resolve) => clock.soon(resolve));
    while (this.#queue.size > 0) {
      const round = this.#nextRound();
      const byLeader = Map.groupBy(round, ({ batch }) => leaderOf(components, batch));
      await Promise.all(Array.from(byLeader, ([leader, batches]) => this.#send(leader, batches)));
      const failed = round.filter((each) => this.#queue.has(each));
      for (const each of failed) each.failedMs ??= clock.monotonicMs();
      if (failed.length > 0) await delay(clock, RETRY_PAUSE_MS);
    }
    this.#isSending = false;
  }

  /** The first batches that can share a request. Gives up on those that have no leader, or have waited too long. */
  #nextRound(): QueuedBatch[] {
    for (const each of this.#queue) if (this.#isHopeless(each)) this.#finish(each, each.refusal);
    const round: QueuedBatch[] = [];
    let bytes = 0;
    for (const each of this.#queue) {
      const { acks, producer } = (round[0] ?? each).request;
      bytes += each.batch.records.length;
      if (acks !== each.request.acks || producer.transactionalId !== each.request.producer.transactionalId) break;
      if (round.length > 0 && bytes > ROUND_BYTES_MAX) break;
      round.push(each);
    }
    return round;
  }

  #isHopeless({ context, request, batch, arrivedMs, failedMs = Infinity }: QueuedBatch): boolean {
    const { components } = this.#broker;
    const record = components.image.topic(batch.topicId)?.partitions[batch.partition];
    // No batch waits for an offline partition. Responses are sent in order, so the client's sends to all other topics would wait too.
    if (record === undefined || knownLeader(components, batch.topicId, record) < 0) return true;
    // A client that has left without its response sends the batch elsewhere.
    if (context.signal.aborted && request.acks !== 0) return true;
    const waitEndsMs = context.draining.aborted ? arrivedMs + STOPPING_WAIT_MS : failedMs + LEADER_WAIT_MS;
    return components.clock.monotonicMs() > Math.min(arrivedMs + request.timeoutMs, waitEndsMs);
  }

  /** Leaves a batch in the queue if the broker cannot be reached or does not lead, and sending the batch again cannot store it twice. */
  async #send(leader: number, batches: readonly QueuedBatch[]): Promise<void> {
    const { components, leaderRequests } = this.#broker;
    const { request, arrivedMs } = batches[0] as QueuedBatch;
    const timeoutMs = Math.max(1, Math.ceil(arrivedMs + request.timeoutMs - components.clock.monotonicMs()));
    try {
      const message = pb.ProduceRequest.encode({
        correlationId: 1,
        // Without a response this broker would not know whether to send the batch again.
        acks: request.acks === 0 ? 1 : request.acks,
        timeoutMs,
        partitions: batches.map(({ batch: { topicId, partition, records } }) => ({ topicId: uuidToBytes(topicId), partition, records })),
        transactionalId: request.producer.transactionalId,
      });
      const asking = { leader, partitions: batches.map(({ batch }) => batch), service: services.produce, message: [message] };
      const response = await leaderRequests.ask({ ...asking, silenceMs: timeoutMs + RESPONSE_SLACK_MS });
      if (response === "not sent") return;
      const answers = response === "no response" ? [] : pb.ProduceResponse.decode(response).partitions;
      for (const [at, each] of batches.entries()) this.#onResult(each, resultOf(leader, answers[at]));
    } catch (error) {
      for (const each of batches) this.#finish(each, Promise.reject(error));
    }
  }

  #onResult(queued: QueuedBatch, result: ProducedPartition): void {
    const { clock, partitions } = this.#broker.components;
    if (!("error" in result)) {
      const { topicId, topic, partition, records } = queued.batch;
      partitions.refusedBatches.onAccepted(topic, partition, records);
      partitions.clients.record(topicId, clientKey(queued.context, "write"), clock.wallMs(), recordCountOf(records), records.length);
    } else if (result.outcome === "not-appended" || isIdempotent(queued.batch.records)) {
      if (doesNotLead(result.error)) return;
      const nowMs = clock.monotonicMs();
      if (isOutOfOrder(result.error) && nowMs < (queued.outOfOrderMs ??= nowMs) + PREVIOUS_BATCH_WAIT_MS) return;
    }
    this.#finish(queued, result);
  }

  #finish(queued: QueuedBatch, result: ProducedPartition | Promise<never>): void {
    if (this.#queue.delete(queued)) this.#count(queued.batch, -1);
    queued.result.resolve(result);
  }

  #count(batch: ProducePartition, change: number): void {
    const count = (this.#underWay.get(keyOf(batch)) ?? 0) + change;
    if (count === 0) this.#underWay.delete(keyOf(batch));
    else this.#underWay.set(keyOf(batch), count);
  }
}

/** The request, changed so that the produce operation rejects these batches as if this broker did not lead their partitions. */
function refusing(request: ProduceRequest, isRefused: (batch: ProducePartition) => boolean): ProduceRequest {
  const refusal = new ProtocolError("NOT_LEADER_OR_FOLLOWER", "The leader of the partition may have changed: refresh the metadata");
  const partitions = request.partitions.map((batch) => (batch.refusal === null && isRefused(batch) ? { ...batch, refusal } : batch));
  return { ...request, partitions };
}

/** @param answer undefined if the leader has not answered */
function resultOf(leader: number, answer: pb.ProducedPartition | undefined): ProducedPartition {
  if (answer === undefined) {
    const text = `Broker ${leader}, which leads the partition, has not answered: whether it has stored the batch is not known`;
    return { error: new ProtocolError("NOT_LEADER_OR_FOLLOWER", text), outcome: "unknown", leader: undefined };
  }
  const { errorCode, errorMessage, notAppended, baseOffset, logAppendTimeMs: appendTimeMs, logStartOffset } = answer;
  if (errorCode === 0) return { baseOffset, appendTimeMs, logStartOffset, acknowledged: Promise.resolve(null) };
  const error = new ProtocolError(errorName(errorCode), errorMessage, { notAppended });
  return { error, outcome: notAppended ? "not-appended" : "unknown", leader: undefined };
}

/** A new leader may not have heard of its leadership yet, or even of the partition. */
function doesNotLead(error: ProtocolError): boolean {
  return isNotLeaderError(error) || error.error === "UNKNOWN_TOPIC_ID" || error.error === "UNKNOWN_TOPIC_OR_PARTITION";
}

function isIdempotent(batch: Uint8Array): boolean {
  return (tryReadBatchHeader(batch)?.producerId ?? -1) >= 0;
}

function isOutOfOrder({ error }: ProtocolError): boolean {
  return error === "OUT_OF_ORDER_SEQUENCE_NUMBER";
}

function keyOf({ topicId, partition }: ProducePartition): string {
  return `${topicId} ${partition}`;
}
