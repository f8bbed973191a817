import { BoundedMap, delay } from "@ottla/host";
import { BATCH_HEADER_BYTES, errorName, needsLevel16Forms, pb, ProtocolError, recordCountOf, services, uuidToBytes } from "@ottla/protocol";
import type { Components } from "../../../operations/components.ts";
import type { RequestContext } from "../../../operations/context.ts";
import { isNotLeaderError, knownLeader } from "../../../operations/find-partition.ts";
import type { ProducedPartition, ProducePartition, ProduceRequest, ProduceResults } from "../../../operations/records/produce.ts";
import { clientKey } from "../../../operations/topics/topic-clients.ts";
import { isTransactional } from "../../../operations/transactions/transaction-starts.ts";
import { type EntryComponents, isEntryBroker } from "./entry-broker.ts";
import { leaderOf, type LeaderRequests } from "./leader-requests.ts";

/**
 * How long batches are forwarded for a client whose entry broker this is not. kafkajs refreshes its metadata every five minutes. Other
 * clients may do so only after an error, which they get after this time.
 */
const FORWARDING_MS = 360_000;
const PARTITIONS_MAX = 10_000;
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

type ForwarderComponents = EntryComponents & Components<"clock" | "partitions">;

/** A batch that waits to be sent to its leader, because this broker does not lead the partition or has found the batch out of order. */
interface QueuedBatch {
  readonly context: RequestContext;
  readonly request: ProduceRequest;
  readonly batch: ProducePartition;
  /** When the request's timeout ends, on the monotonic clock. */
  readonly deadlineMs: number;
  readonly refusedMs: number;
  /** What the client is told if no leader answers. */
  readonly refusal: ProducedPartition;
  readonly result: PromiseWithResolvers<ProducedPartition>;
  /** When the first attempt to forward it ended without a result. */
  failedMs?: number;
  /** When a leader first found it out of order. */
  outOfOrderMs?: number;
}

/**
 * Forwards the batches of one connection to their leaders, in order, where the client would get NOT_LEADER_OR_FOLLOWER. An entry
 * broker does that all the time. Other brokers do it after a leader has moved, for a kafkajs that knows the real leaders and whose retry
 * would drop records.
 *
 * The batches have passed this broker's ACLs and quotas, and travel as the broker's own gRPC requests, which no broker forwards again.
 * The queue needs no limit, because each request counts against the broker's memory budget until it is answered.
 */
export class Forwarder {
  readonly #components: ForwarderComponents;
  readonly #leaderRequests: LeaderRequests;
  /** By partition: when the first batch was misdirected in its current leader epoch. */
  readonly #firstMisdirected = new BoundedMap<string, { readonly leaderEpoch: number; readonly atMs: number }>(PARTITIONS_MAX);
  /** By partition: how many batches are being forwarded. */
  readonly #underWay = new Map<string, number>();
  /** By partition: resolves when its latest batch is committed here or is in the queue. */
  readonly #placed = new Map<string, Promise<unknown>>();
  readonly #queue = new Set<QueuedBatch>();
  #isSending = false;

  constructor(components: ForwarderComponents, leaderRequests: LeaderRequests) {
    this.#leaderRequests = leaderRequests;
    this.#components = components;
  }

  /** Appends the batches here if possible, and otherwise at their leaders. They must stay in memory until the promise settles.
   * @param appendHere the produce operation */
  async produce(
    context: RequestContext,
    request: ProduceRequest,
    appendHere: (request: ProduceRequest) => ProduceResults,
  ): Promise<ProducedPartition[]> {
    const { clock } = this.#components;
    const deadlineMs = clock.monotonicMs() + request.timeoutMs;
    // An append writes the offset, and perhaps the time, into the header. The next leader needs what the producer has sent.
    const sent = request.partitions.map((batch) => ({ batch, header: Uint8Array.from(batch.records.subarray(0, BATCH_HEADER_BYTES)) }));
    const appended = appendHere(this.#underWay.size === 0 ? request : this.#behindForwarded(request));
    if (isEntryBroker(this.#components, context)) this.#firstMisdirected.clear();
    const outcomeOf = async (batch: ProducePartition, header: Uint8Array, at: number): Promise<ProducedPartition | QueuedBatch> => {
      const result = (await appended)[at] as ProducedPartition;
      const error = "error" in result ? result.error : await result.acknowledged;
      if (error === null || !this.#shouldForward(batch, error)) return result;
      batch.records.set(header);
      this.#count(batch, 1);
      return { context, request, batch, deadlineMs, refusedMs: clock.monotonicMs(), refusal: result, result: Promise.withResolvers() };
    };
    return Promise.all(sent.map(({ batch, header }, at) => this.#inOrder(keyOf(batch), outcomeOf(batch, header, at))));
  }

  /**
   * Adds a batch to the forwarding queue only after all earlier batches of its partition are committed here or queued. When this broker
   * loses the leadership, a new batch fails at once, while an earlier one that waits for its commit fails later. The new one would
   * otherwise be forwarded first.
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

  /** Keeps batches from overtaking those that are being forwarded, if this broker has become the leader meanwhile. */
  #behindForwarded(request: ProduceRequest): ProduceRequest {
    const refusal = new ProtocolError("NOT_LEADER_OR_FOLLOWER", "The leader of the partition has changed: refresh the metadata");
    const partitions = request.partitions.map((batch) =>
      batch.refusal === null && this.#underWay.has(keyOf(batch)) ? { ...batch, refusal } : batch,
    );
    return { ...request, partitions };
  }

  #shouldForward(batch: ProducePartition, error: ProtocolError): boolean {
    const { clock, image, nodeId } = this.#components;
    const record = this.#recordOf(batch);
    if (record === undefined) return false;
    // A replica whose log has failed reports that, even after it has lost the leadership.
    const isMisdirected = isNotLeaderError(error) || (error.error === "KAFKA_STORAGE_ERROR" && record.leader !== nodeId);
    // A batch with an out-of-order sequence number is queued too, so that it is tried again. If this broker is the leader, it forwards the
    // batch to itself.
    if (!isMisdirected && !isOutOfOrder(error)) return false;
    // A leader that runs the last release would let a late batch begin a transaction.
    if (isTransactional(batch.records) && needsLevel16Forms(image.metadataVersion)) return false;
    const nowMs = clock.monotonicMs();
    const first = this.#firstMisdirected.get(keyOf(batch));
    if (first?.leaderEpoch === record.leaderEpoch) return nowMs - first.atMs < FORWARDING_MS;
    this.#firstMisdirected.set(keyOf(batch), { leaderEpoch: record.leaderEpoch, atMs: nowMs });
    return true;
  }

  #enqueue(queued: QueuedBatch): void {
    this.#queue.add(queued);
    if (!this.#isSending) void this.#sendAll();
  }

  /** Sends in rounds, with one request for each leader. A batch that must be sent again stays ahead of the later ones. */
  async #sendAll(): Promise<void> {
    const { clock } = this.#components;
    this.#isSending = true;
    // The other batches that arrive in this turn of the event loop join the first round.
    await new Promise<void>((resolve) => clock.soon(resolve));
    while (this.#queue.size > 0) {
      const round = this.#nextRound();
      const byLeader = Map.groupBy(round, ({ batch }) => leaderOf(this.#components, batch));
      await Promise.all([...byLeader].map(([leader, batches]) => (leader < 0 ? Promise.resolve() : this.#send(leader, batches))));
      const failed = round.filter((each) => this.#queue.has(each));
      for (const each of failed) each.failedMs ??= clock.monotonicMs();
      if (failed.length > 0) await delay(clock, RETRY_PAUSE_MS);
    }
    this.#isSending = false;
  }

  /** The first batches that can share a request. Gives up on those that have waited too long. */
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

  #isHopeless({ context, request, batch, deadlineMs, refusedMs, failedMs = Infinity }: QueuedBatch): boolean {
    const record = this.#recordOf(batch);
    // The topic is deleted, or this broker is cut off and does not know who has replaced it.
    if (record === undefined || knownLeader(this.#components, batch.topicId, record) !== record.leader) return true;
    const isStopping = context.draining.aborted;
    // A client that has left without its response sends the batch elsewhere.
    if (context.signal.aborted && request.acks !== 0 && !isStopping) return true;
    return (
      this.#components.clock.monotonicMs() > Math.min(deadlineMs, isStopping ? refusedMs + STOPPING_WAIT_MS : failedMs + LEADER_WAIT_MS)
    );
  }

  /** Leaves the batches in the queue if the broker cannot be reached or does not lead, for example because it does not know yet. */
  async #send(leader: number, batches: readonly QueuedBatch[]): Promise<void> {
    const { clock, partitions } = this.#components;
    const { request, deadlineMs } = batches[0] as QueuedBatch;
    const timeoutMs = Math.max(1, Math.ceil(deadlineMs - clock.monotonicMs()));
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
      const response = await this.#leaderRequests.ask({ ...asking, silenceMs: timeoutMs + RESPONSE_SLACK_MS });
      if (response === null) return;
      const answers = pb.ProduceResponse.decode(response).partitions;
      for (const [at, each] of batches.entries()) {
        const result = resultOf(answers[at] as pb.ProducedPartition);
        if (result === null) continue;
        if ("error" in result && isOutOfOrder(result.error)) {
          each.outOfOrderMs ??= clock.monotonicMs();
          if (clock.monotonicMs() < each.outOfOrderMs + PREVIOUS_BATCH_WAIT_MS) continue;
        }
        this.#finish(each, result);
        if ("error" in result) continue;
        const { topicId, topic, partition, records } = each.batch;
        partitions.refusedBatches.onAccepted(topic, partition, records);
        partitions.clients.record(topicId, clientKey(each.context, "write"), clock.wallMs(), recordCountOf(records), records.length);
      }
    } catch (error) {
      for (const each of batches) this.#finish(each, Promise.reject(error));
    }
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

  #recordOf({ topicId, partition }: ProducePartition): pb.PartitionRecord | undefined {
    return this.#components.image.topic(topicId)?.partitions[partition];
  }
}

/** Null if the broker that has answered does not lead, or has not heard of the partition yet. */
function resultOf(answer: pb.ProducedPartition): ProducedPartition | null {
  const { errorCode, errorMessage, notAppended, baseOffset, logAppendTimeMs: appendTimeMs, logStartOffset } = answer;
  if (errorCode === 0) return { baseOffset, appendTimeMs, logStartOffset, acknowledged: Promise.resolve(null) };
  const error = new ProtocolError(errorName(errorCode), errorMessage, { notAppended });
  if (isNotLeaderError(error) || error.error === "UNKNOWN_TOPIC_ID" || error.error === "UNKNOWN_TOPIC_OR_PARTITION") return null;
  return { error, outcome: notAppended ? "not-appended" : "unknown", leader: undefined };
}

function isOutOfOrder({ error }: ProtocolError): boolean {
  return error === "OUT_OF_ORDER_SEQUENCE_NUMBER";
}

function keyOf({ topicId, partition }: ProducePartition): string {
  return `${topicId} ${partition}`;
}
