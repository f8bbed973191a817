import type { OutgoingRecord, Producer, SendOptions, Transaction } from "@ottla/client";
import type { TopicInfo } from "@ottla/client/internal";
import { ProtocolError } from "@ottla/protocol";
import { type Clock, withLastError } from "@ottla/runtime";
import { KafkaJSError } from "../api/errors.ts";
import type { ICustomPartitioner, Message, RecordMetadata } from "../api/producer.ts";
import { wholeNumber } from "../session/options.ts";
import type { Topics } from "../session/topics.ts";
import { toRecord, toResult, toResults } from "./messages.ts";

const MAX_WAITING_CALLS = 1_000_000;

/** Where the messages of a call go. The client has a producer for each value of `acks`, and one for transactions. */
export interface Route {
  readonly producer: Producer;
  /** The producer itself, or its open transaction. */
  readonly target: Pick<Transaction, "send" | "sendAll">;
  readonly hasResults: boolean;
}

export interface TopicSenderOptions {
  readonly topics: Topics;
  readonly clock: Clock;
  readonly timeoutMs: number;
  readonly partitioner: ReturnType<ICustomPartitioner>;
  /** The client hashes keys like the default partitioner, without a Buffer for each. */
  readonly isDefaultPartitioner: boolean;
}

export interface Call {
  readonly route: Route;
  readonly options: SendOptions;
  /** Throws, or sends the messages another way. */
  readonly onError: (error: unknown, topic: string, messages: Message[]) => Promise<RecordMetadata[]>;
}

/** Sends the messages for one topic in the order of the calls. A call waits for the metadata, and for earlier calls with another producer. */
export class TopicSender {
  readonly #topic: string;
  readonly #options: TopicSenderOptions;
  #lastProducer: Producer | null = null;
  #waitingCalls = 0;
  /** The error of the last send that has failed. */
  #lastError: unknown = null;
  /** Resolves once the client has the messages of all calls so far. */
  handedOver: Promise<unknown> = Promise.resolve();

  constructor(topic: string, options: TopicSenderOptions) {
    this.#topic = topic;
    this.#options = options;
  }

  /** @param loaded the metadata of all topics of the call, if it has several and some are unknown */
  send(call: Call, given: readonly Message[], loaded?: Promise<unknown>): Promise<RecordMetadata[]> {
    const { topics } = this.#options;
    const { route } = call;
    const messages = [...given];
    const known = topics.known(this.#topic);
    if (known !== undefined && loaded === undefined && this.#waitingCalls === 0 && route.producer === this.#lastProducer)
      return this.#sendNow(known, call, messages);
    if (this.#waitingCalls >= MAX_WAITING_CALLS)
      throw new KafkaJSError(`Cannot send to "${this.#topic}": ${MAX_WAITING_CALLS} calls are waiting; await some of them first`);
    this.#waitingCalls++;
    const turn = this.#waitForTurn(route, known ?? topics.load(this.#topic), loaded);
    const result = turn.then(
      (topic) => this.#sendNow(topic, call, messages),
      (error: unknown) => call.onError(error, this.#topic, messages),
    );
    const onHandedOver = (): number => this.#waitingCalls--;
    this.handedOver = turn.then(onHandedOver, onHandedOver);
    return result;
  }

  async #waitForTurn({ producer }: Route, metadata: TopicInfo | Promise<TopicInfo>, loaded?: Promise<unknown>): Promise<TopicInfo> {
    const { clock, timeoutMs } = this.#options;
    const untilMs = clock.monotonicMs() + timeoutMs;
    const errorBefore = this.#lastError;
    const ready = loaded ?? Promise.resolve(metadata);
    await Promise.allSettled([this.handedOver, ready]);
    await ready;
    if (producer !== this.#lastProducer) await this.#lastProducer?.waitUntilDrained(this.#topic);
    this.#lastProducer = producer;
    // During an outage, the timeouts of all waiting calls would otherwise add up.
    if (clock.monotonicMs() > untilMs) {
      const text = `Cannot send to "${this.#topic}": earlier calls took more than ${timeoutMs} ms`;
      throw new ProtocolError("REQUEST_TIMED_OUT", withLastError(text, this.#lastError === errorBefore ? null : this.#lastError));
    }
    return metadata;
  }

  #sendNow(topic: TopicInfo, { route, options, onError }: Call, messages: Message[]): Promise<RecordMetadata[]> {
    const { producer, target, hasResults } = route;
    const failed = (error: unknown): Promise<RecordMetadata[]> => {
      this.#lastError = error;
      return onError(error, this.#topic, messages);
    };
    const first = messages[0];
    if (first !== undefined && messages.length === 1)
      return target
        .send(this.#topic, this.#toRecord(topic, first), options)
        .then((stored) => (hasResults ? [toResult(producer, stored)] : []), failed);
    const records = messages.map((message) => this.#toRecord(topic, message));
    return target.sendAll(this.#topic, records, options).then((stored) => (hasResults ? toResults(producer, stored) : []), failed);
  }

  #toRecord(topic: TopicInfo, message: Message): OutgoingRecord {
    const { topics, partitioner, isDefaultPartitioner } = this.#options;
    if (isDefaultPartitioner && message.key != null && message.partition == null) return toRecord(message, null);
    const partitionMetadata = topics.partitionMetadata(topic);
    return toRecord(message, wholeNumber("partition", partitioner({ topic: this.#topic, partitionMetadata, message })));
  }
}
