import type { Producer, SendOptions } from "@ottla/client";
import type { ProducerBatch, ProducerConfig, RecordMetadata, Sender, TopicMessages } from "../api/producer.ts";
import { invalid, listOf, nameOf, numberOption, orDefault } from "../session/options.ts";
import type { Connection, Session } from "../session/session.ts";
import { CODEC_NAMES } from "./compression.ts";
import { checkMessages } from "./messages.ts";
import { Partitioners } from "./partitioners.ts";
import { mayBeStored, Resends } from "./resends.ts";
import { type Call, type Route, TopicSender, type TopicSenderOptions } from "./topic-sender.ts";

const DEFAULT_OPTIONS = sendOptionsOf({});

/** A producer from `connect` to `disconnect`, or until its cluster is replaced. */
export class ConnectedProducer {
  readonly connection: Connection;
  readonly resends = new Resends();
  #callCount = 0;
  #transactional: Producer | null = null;
  readonly #config: ProducerConfig;
  readonly #session: Session;
  readonly #isIdempotent: boolean;
  readonly #senderOptions: TopicSenderOptions;
  readonly #routesByAcks = new Map<number, Route>();
  readonly #senders = new Map<string, TopicSender>();

  constructor(session: Session, config: ProducerConfig, partitioner: TopicSenderOptions["partitioner"]) {
    const { createPartitioner } = config;
    this.#config = config;
    this.connection = session.connection;
    this.#session = session;
    this.#isIdempotent = Boolean(config.idempotent);
    this.#senderOptions = {
      topics: this.connection.topics,
      clock: this.connection.cluster.host.clock,
      timeoutMs: session.timeoutMs,
      partitioner,
      isDefaultPartitioner: !createPartitioner || createPartitioner === Partitioners.DefaultPartitioner,
    };
  }

  get transactional(): Producer {
    return (this.#transactional ??= this.connection.ottla.producer({
      transactionalId: nameOf("transactionalId", this.#config.transactionalId),
      transactionTimeoutMs: numberOption("transactionTimeout", this.#config.transactionTimeout, 60_000),
      deliveryTimeoutMs: this.#session.timeoutMs,
    }));
  }

  /** Resolves once the client has the messages of all calls so far. */
  async handOver(): Promise<void> {
    await Promise.all([...this.#senders.values()].map(({ handedOver }) => handedOver));
  }

  /** @throws also before it returns */
  send(batch: ProducerBatch, parts: TopicMessages[], transaction: Route | null): Promise<RecordMetadata[]> {
    const given = orDefault(batch.acks, -1);
    const acks = Number(given);
    if (acks !== -1 && acks !== 0 && acks !== 1) throw invalid("acks", given, "-1, 0 or 1");
    if (acks !== -1 && (this.#isIdempotent || transaction !== null))
      throw invalid("acks", batch.acks, "-1 with idempotence and in transactions");
    const options = batch.compression || batch.timeout ? sendOptionsOf(batch) : DEFAULT_OPTIONS;
    for (const part of listOf("topicMessages", parts)) checkMessages(part);
    const { topics, replaced } = this.connection;
    const order = this.#callCount++;
    if (transaction !== null) replaced.throwIfAborted();
    if (replaced.aborted) return this.resends.add(order, batch, parts);
    const onError: Call["onError"] = (error, topic, messages) => {
      if (!replaced.aborted) throw this.#session.translate(error);
      // The new cluster may be a copy of the old one.
      if (transaction !== null || (this.#forbidsDuplicates && mayBeStored(error))) throw replaced.reason;
      return this.resends.add(order, batch, [{ topic, messages }]);
    };
    const call = { route: transaction ?? this.#routesByAcks.get(acks) ?? this.#addRoute(acks), options, onError };
    const first = parts[0];
    if (first?.messages.length && parts.length === 1) return this.#senderOf(first.topic).send(call, first.messages);
    const filled = parts.filter(({ messages }) => messages.length > 0);
    const merged = Array.from(
      Map.groupBy(filled, ({ topic }) => topic),
      ([topic, some]) => [topic, some.flatMap(({ messages }) => messages)] as const,
    );
    // If one topic is missing, nothing is sent: each retry of the program would duplicate the messages of the others.
    const loads = merged.flatMap(([topic]) => (topics.known(topic) ? [] : [topics.load(topic)]));
    const loaded = loads.length === 0 ? undefined : Promise.all(loads);
    const sends = merged.map(async ([topic, messages]) => this.#senderOf(topic).send(call, messages, loaded));
    return Promise.all(sends).then((results) => results.flat());
  }

  /** The client always retries. A program that turns retries off wants no duplicates, and idempotence gives it that. */
  get #forbidsDuplicates(): boolean {
    return this.#isIdempotent || this.#session.retry.retries === 0;
  }

  #addRoute(acks: -1 | 0 | 1): Route {
    // Unlike in kafkajs, a retry stores no duplicate by default. With `acks: 1` that would change what the send waits for.
    const isIdempotentByDefault = acks === -1 && this.#config.idempotent !== false;
    const idempotent = isIdempotentByDefault || (acks !== 0 && this.#forbidsDuplicates);
    const producer = this.connection.ottla.producer({
      acks: acks === -1 || idempotent ? "all" : acks,
      idempotent,
      deliveryTimeoutMs: this.#session.timeoutMs,
    });
    const route = { producer, target: producer, hasResults: acks !== 0 };
    this.#routesByAcks.set(acks, route);
    return route;
  }

  #senderOf(topic: string): TopicSender {
    let sender = this.#senders.get(topic);
    if (sender === undefined) this.#senders.set(topic, (sender = new TopicSender(topic, this.#senderOptions)));
    return sender;
  }
}

function sendOptionsOf({ compression: type, timeout }: ProducerBatch): SendOptions {
  const compression = CODEC_NAMES[type || 0];
  if (compression === undefined) throw invalid("compression", type, "one of CompressionTypes");
  return { overrides: { compression, ackTimeoutMs: Math.ceil(numberOption("timeout", timeout || null, 30_000)) } };
}

/** `send` and `sendBatch`, which reject where `send` throws. Neither calls the other, or a tracer that wraps both would count twice. */
export function senderOf(send: (batch: ProducerBatch, parts: TopicMessages[]) => Promise<RecordMetadata[]>): Sender {
  // An async function would add three turns of the microtask queue to each call.
  const rejecting = (batch: ProducerBatch, parts: TopicMessages[]): Promise<RecordMetadata[]> => {
    try {
      return send(batch, parts);
    } catch (error) {
      return Promise.reject(error);
    }
  };
  return { send: (record) => rejecting(record, [record]), sendBatch: (batch) => rejecting(batch, batch?.topicMessages ?? []) };
}
