/**
 * kafkajs runs its partitioner again for each retry, so the retry of a record without a key goes to another partition. Sequence numbers
 * cannot show that, and a transaction would commit the record twice. This check rejects such a retry, so that the program can abort.
 */
import { BoundedMap } from "@ottla/host";
import { type BatchHeader, needsLevel16Forms, type pb, ProtocolError, tryReadBatchHeader } from "@ottla/protocol";
import type { RequestContext } from "../../../operations/context.ts";
import {
  produceAuthorizer,
  type ProducedPartition,
  type ProduceRequest,
  type ProduceResults,
} from "../../../operations/records/produce.ts";
import { mayBeFromKafkajs } from "../../../operations/records/reused-sequence.ts";
import type { KafkaComponents } from "../api.ts";
import { InterruptedTransaction } from "./interrupted-transaction.ts";
import { leaderOf } from "./leader-requests.ts";

/** The client may have stopped waiting for a response that took the broker longer than this. */
const SLOW_RESPONSE_MS = 4000;
/** A longer pause between two requests may have been a timeout at the client. By default, kafkajs retries after 30 s without a response. */
const LONG_PAUSE_MS = 20_000;
const PRODUCERS_MAX = 10_000;

type Append = (request: ProduceRequest) => ProduceResults;

/** Holds one {@link MovedRetryCheck} for each producer. Evicting one is safe: that producer's next request is then checked as a possible retry. */
export class MovedRetryChecks {
  readonly #byProducerId = new BoundedMap<number, MovedRetryCheck>(PRODUCERS_MAX);

  /** Calls `append`, unless the request belongs to a kafkajs transaction and repeats a record that it has in another partition. */
  produce(broker: KafkaComponents, context: RequestContext, request: ProduceRequest, append: Append): ProduceResults {
    const { components } = broker;
    const [first] = request.partitions;
    const header = first === undefined ? null : tryReadBatchHeader(first.records);
    if (header === null || !header.isTransactional || !mayBeFromKafkajs(header)) return append(request);
    // A leader that runs the last release cannot be asked.
    if (needsLevel16Forms(components.image.metadataVersion)) return append(request);
    // A client that may not write must not learn what a transaction contains. The append rejects its request.
    const denialFor = produceAuthorizer(components, context, request);
    if (denialFor !== null && request.partitions.some(({ topicId }) => denialFor(topicId) !== null)) return append(request);
    const check = this.#byProducerId.get(header.producerId) ?? new MovedRetryCheck(broker);
    this.#byProducerId.set(header.producerId, check);
    return check.produce(context, request, header, append);
  }
}

/**
 * Checks the requests of one producer, one after the other. Usually they pass at once. But whenever the client may have missed a response,
 * the rest of that transaction is compared with what it had already stored.
 */
class MovedRetryCheck {
  readonly #broker: KafkaComponents;
  /** Null while the client is known to have got the response to every batch of its transaction. */
  #interrupted: InterruptedTransaction | null = null;
  /** Resolves when the previous request has its result; null if it already has. */
  #running: Promise<void> | null = null;
  /** Whether the previous request has failed, or was answered so late that the client may have stopped waiting. */
  #mayHaveMissedResponse = false;
  #previousArrivedMs = -Infinity;
  /** The brokers' records at the previous request. Each change makes a new object, so `!==` also notices a change that was undone. */
  #brokers: readonly pb.BrokerRecord[] = [];
  /** The connection of the previous request. */
  #connection: ProducerConnection | null = null;

  constructor(broker: KafkaComponents) {
    this.#broker = broker;
  }

  produce(context: RequestContext, request: ProduceRequest, header: BatchHeader, append: Append): ProduceResults {
    const { components } = this.#broker;
    const { clock, image, nodeId } = components;
    const [arrivedMs, brokers, running] = [clock.monotonicMs(), [...image.brokers.values()], this.#running];
    const connection = this.#connection?.disconnected === context.signal ? this.#connection : new ProducerConnection(context.signal);
    const followsPause = arrivedMs - this.#previousArrivedMs > LONG_PAUSE_MS;
    const mayBeRetry =
      this.#mayHaveMissedResponse ||
      followsPause ||
      connection !== this.#connection ||
      // kafkajs sends one request at a time, unless it has stopped waiting for the previous one.
      running !== null ||
      // After a change among the brokers, the client may have used another entry broker meanwhile.
      brokers.some((broker, at) => broker !== this.#brokers[at]);
    [this.#previousArrivedMs, this.#brokers, this.#connection] = [arrivedMs, brokers, connection];
    if (mayBeRetry) this.#interrupted = new InterruptedTransaction(this.#broker, header);
    if (request.partitions.some((batch) => leaderOf(components, batch) !== nodeId)) connection.endDirect();

    const interrupted = this.#interrupted;
    const appendNow = (): ProduceResults => append({ ...request, directUntil: connection.directUntil });
    const checkThenAppend = async (transaction: InterruptedTransaction): Promise<ProducedPartition[]> => {
      await running;
      const error = await this.#refusalOf(context, request, transaction);
      return error === null ? appendNow() : request.partitions.map(() => ({ error, outcome: "not-appended", leader: undefined }));
    };
    const results = interrupted === null ? appendNow() : checkThenAppend(interrupted);
    const done = areAllAcknowledged(results).then((isAcknowledged) => {
      if (this.#running === done) this.#running = null;
      if (!isAcknowledged) connection.endDirect();
      // After a pause in the middle of a transaction, this request itself may have been stuck in the network.
      const mayHaveBeenStuck = followsPause && (interrupted?.ageMs ?? 0) > LONG_PAUSE_MS;
      this.#mayHaveMissedResponse = !isAcknowledged || mayHaveBeenStuck || clock.monotonicMs() - arrivedMs > SLOW_RESPONSE_MS;
    });
    this.#running = done;
    return results;
  }

  /** Null if the request may be appended. */
  async #refusalOf(context: RequestContext, request: ProduceRequest, transaction: InterruptedTransaction): Promise<ProtocolError | null> {
    const { clientWarnings } = this.#broker;
    try {
      const moved = await transaction.findMovedBatch(context, request);
      if (transaction.hasEnded && this.#interrupted === transaction) this.#interrupted = null;
      if (moved === undefined) return null;
      const text = `Transactional id "${request.producer.transactionalId}" has sent a record to partition ${moved.partition} of topic ${moved.topic} that its transaction already has in another partition. kafkajs does that when it retries after a lost response, so the request was rejected: wait for the transaction's other sends, abort it and repeat it. If the program sends equal records on purpose, give each a header with a value of its own`;
      // The responses that kafkajs understands have no field for a message.
      clientWarnings.warn("moved retry", { peer: context.peer, clientId: context.clientId }, text);
      return new ProtocolError("OUT_OF_ORDER_SEQUENCE_NUMBER", text, { notAppended: true });
    } catch (cause) {
      if (!(cause instanceof ProtocolError)) throw cause;
      const text = `Cannot check whether the request is a retry: ${cause.message}`;
      return new ProtocolError("NOT_ENOUGH_REPLICAS", text, { cause, notAppended: true });
    }
  }
}

/** A connection over which a producer sends. */
class ProducerConnection {
  /** Aborts when the connection ends. It also identifies the connection. */
  readonly disconnected: AbortSignal;
  /** Aborts once the connection has ended, has had a failure, or has brought a batch that another broker leads. */
  readonly directUntil: AbortSignal;
  readonly #direct = new AbortController();

  constructor(disconnected: AbortSignal) {
    this.disconnected = disconnected;
    this.directUntil = AbortSignal.any([disconnected, this.#direct.signal]);
  }

  endDirect(): void {
    this.#direct.abort();
  }
}

async function areAllAcknowledged(results: ProduceResults): Promise<boolean> {
  try {
    const errors = await Promise.all((await results).map(async (result) => ("error" in result ? result.error : result.acknowledged)));
    return errors.every((error) => error === null);
  } catch {
    // The handler of the request reports the failure.
    return false;
  }
}
