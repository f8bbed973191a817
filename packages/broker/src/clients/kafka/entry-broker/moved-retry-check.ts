/**
 * kafkajs runs its partitioner again for each retry, so the retry of a record without a key goes to another partition. Sequence numbers
 * cannot show that, and a transaction would commit the record twice. This check rejects such a retry, so that the program can abort.
 */
import type { ClusterImage } from "@ottla/metadata";
import { type BatchHeader, needsLevel16Forms, ProtocolError, tryReadBatchHeader } from "@ottla/protocol";
import type { RequestContext } from "../../../operations/context.ts";
import type { ProducedPartition, ProduceRequest, ProduceResults } from "../../../operations/records/produce.ts";
import { mayBeFromKafkajs } from "../../../operations/records/reused-sequence.ts";
import type { KafkaComponents } from "../api.ts";
import { leaderOf } from "./leader-requests.ts";
import { InterruptedTransaction } from "./interrupted-transaction.ts";

/** The client may have stopped waiting for a response that took the broker longer than this. */
const SLOW_RESPONSE_MS = 4000;
/** After such a pause, the last response may have been stuck in the network. By default, kafkajs waits for 30 s and then retries. */
const LONG_PAUSE_MS = 20_000;

/** The header of a request's first batch, if the request may belong to a transaction of kafkajs; otherwise null. */
export function kafkajsTransactionOf({ partitions: [first] }: ProduceRequest): BatchHeader | null {
  const header = first === undefined ? null : tryReadBatchHeader(first.records);
  return header !== null && header.isTransactional && mayBeFromKafkajs(header) ? header : null;
}

/**
 * Checks the transactional requests of one connection. Usually they pass at once. But whenever the client may have missed a response, the
 * rest of that transaction is compared with what it had already stored.
 */
export class MovedRetryCheck {
  readonly #broker: KafkaComponents;
  /** Null while the client is known to have got the response to every batch of its transaction. */
  #interrupted: InterruptedTransaction | null = null;
  /** Resolves when the previous request has its result; null if it already has. */
  #previous: Promise<void> | null = null;
  /** Whether the previous request has failed or was slow. A new connection may replace one that has broken. */
  #mayHaveMissedResponse = true;
  #previousArrivedMs = 0;
  #previousBrokerStates = "";
  /** Aborted once the connection has ended, has had a failure, or has brought a batch that another broker leads. */
  readonly #direct = new AbortController();

  constructor(broker: KafkaComponents, connectionEnded: Promise<void>) {
    this.#broker = broker;
    void connectionEnded.finally(() => this.#direct.abort());
  }

  /** Calls `append`, unless the request repeats a record that its transaction has in another partition. */
  produce(
    context: RequestContext,
    request: ProduceRequest,
    header: BatchHeader,
    append: (request: ProduceRequest) => ProduceResults,
  ): ProduceResults {
    const { components } = this.#broker;
    const { clock, nodeId } = components;
    const arrivedMs = clock.monotonicMs();
    if (this.#mayBeRetry(arrivedMs)) this.#interrupted = new InterruptedTransaction(this.#broker, request.producer.transactionalId, header);
    if (request.partitions.some((batch) => leaderOf(components, batch) !== nodeId)) this.#direct.abort();
    const [previous, interrupted] = [this.#previous, this.#interrupted];
    const appendDirect = (): ProduceResults => append({ ...request, directUntil: this.#direct.signal });
    let refusal: ProtocolError | null = null;
    const checkThenAppend = async (transaction: InterruptedTransaction): Promise<ProducedPartition[]> => {
      await previous;
      const error = (refusal = await this.#refusalOf(context, request, transaction));
      return error === null ? appendDirect() : request.partitions.map(() => ({ error, outcome: "not-appended", leader: undefined }));
    };
    const results = interrupted === null ? appendDirect() : checkThenAppend(interrupted);
    const done = areAllAcknowledged(results).then((isAcknowledged) => {
      if (this.#previous === done) this.#previous = null;
      // A rejected request has stored nothing.
      if (refusal !== null) return;
      if (!isAcknowledged) this.#direct.abort();
      this.#mayHaveMissedResponse = !isAcknowledged || clock.monotonicMs() - arrivedMs > SLOW_RESPONSE_MS;
    });
    this.#previous = done;
    return results;
  }

  /** Call this once for each request. */
  #mayBeRetry(arrivedMs: number): boolean {
    const brokerStates = brokerStatesOf(this.#broker.components.image);
    const mayBeRetry =
      this.#mayHaveMissedResponse ||
      // kafkajs sends one request at a time, unless it has stopped waiting for the previous one.
      this.#previous !== null ||
      arrivedMs - this.#previousArrivedMs > LONG_PAUSE_MS ||
      // The client may have used another entry broker meanwhile.
      brokerStates !== this.#previousBrokerStates;
    this.#mayHaveMissedResponse = false;
    this.#previousArrivedMs = arrivedMs;
    this.#previousBrokerStates = brokerStates;
    return mayBeRetry;
  }

  /** Null if the request may be appended. */
  async #refusalOf(context: RequestContext, request: ProduceRequest, transaction: InterruptedTransaction): Promise<ProtocolError | null> {
    const { components, clientWarnings } = this.#broker;
    // A leader that runs the last release cannot be asked.
    if (needsLevel16Forms(components.image.metadataVersion)) return null;
    try {
      const moved = await transaction.findMovedBatch(context, request.partitions);
      if (transaction.hasEnded && this.#interrupted === transaction) this.#interrupted = null;
      if (moved === undefined) return null;
      const text = `Transactional id "${request.producer.transactionalId}" has sent a record to partition ${moved.partition} of topic ${moved.topic} that its transaction already has in another partition. kafkajs does that when it retries after a lost response, so the request was rejected: abort the transaction and repeat it. If the program sends equal records on purpose, give each a header with a value of its own`;
      // The responses that kafkajs understands have no field for a message.
      clientWarnings.warn("moved retry", { peer: context.peer, clientId: context.clientId }, text);
      return new ProtocolError("OUT_OF_ORDER_SEQUENCE_NUMBER", text, { notAppended: true });
    } catch (cause) {
      if (!(cause instanceof ProtocolError)) throw cause;
      // The append finds the same fault, such as a missing permission or a corrupt batch, and reports it as clients expect.
      if (!cause.retriable || cause.error === "CORRUPT_MESSAGE") return null;
      const text = `Cannot check whether the request is a retry: ${cause.message}`;
      return new ProtocolError("NOT_ENOUGH_REPLICAS", text, { cause, notAppended: true });
    }
  }
}

/** A text that changes whenever a client may have got another entry broker. */
function brokerStatesOf({ brokers }: ClusterImage): string {
  return Array.from(brokers.values(), ({ brokerEpoch, fenced, shuttingDown, demotion }) =>
    [brokerEpoch, fenced || shuttingDown || demotion !== undefined].join(),
  ).join();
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
