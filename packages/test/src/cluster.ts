import { resolve } from "node:path";
import type { CreatedTopic, ErrorName, OutgoingRecord, OutgoingRecordFor, RecordMetadata, Topic, TopicAccepting } from "@ottla/client";
import { parseDurationMs } from "@ottla/runtime";
import type { AnswerFault } from "@ottla/testbed";
import { type AnyTopic, type ClusterOptions, nameOf, threadOptions, type TopicOptions } from "./options.ts";
import {
  type EncodeOptions,
  toOutgoingRecord,
  type ReceivedRecord,
  toReceivedRecord,
  type RecordToSend,
  type TypedRecord,
  warnOfIgnoredFields,
} from "./records.ts";
import type { TypedRecords } from "./typed-records.ts";
import { TestBroker } from "./test-broker.ts";
import { BrokersThread } from "./brokers-thread.ts";

/** The default timeout of a call outside of a test, where no runner gives a time limit. Just below the 5 s of Jest and Vitest. */
const DEFAULT_TIMEOUT_MS = 4500;
/** The least time that codecs get for their requests to the schema registry, even if a wait has used up the timeout. */
const MIN_REGISTRY_TIMEOUT_MS = 10_000;

export interface WaitOptions {
  /** How long to wait at most. By default until shortly before the test itself would time out. */
  readonly timeoutMs?: number;
}

/**
 * A fault for a request: an error by Kafka's name, in which case the request is not carried out; an answer that comes late or `never`; or a
 * connection that breaks, before the request is carried out (`lost-request`) or after (`lost-answer`).
 */
export type Outcome = ErrorName | "never" | "lost-request" | "lost-answer" | { readonly lateMs: number };

export interface AnswerOptions {
  /** How many requests get the fault. 1 by default. */
  readonly times?: number;
  /** Only requests that name this topic. */
  readonly topic?: AnyTopic;
  /** Only requests of clients with this id. */
  readonly clientId?: string;
  /** Whether the test may end although no request has met the fault. By default it then fails. */
  readonly optional?: boolean;
}

export interface Login {
  readonly user: string;
  readonly password: string;
  /** The certificate in PEM that the client has to trust. */
  readonly ca: string;
}

/**
 * A cluster of real brokers for tests. They run in a thread of their own, keep their records in memory and listen at free ports of this
 * machine.
 */
export class Cluster implements AsyncDisposable {
  /** Called once, by the next method that takes a timeout.
   * @internal */
  onNextWait: (() => void) | null = null;
  readonly #options: ClusterOptions;
  #thread: BrokersThread | null = null;
  #defaultTimeoutMs: () => number | null = () => null;

  /** The brokers start with the first use. */
  constructor(options: ClusterOptions = {}) {
    this.#options = options;
    // The result is not needed yet: the call throws at once for wrong options.
    threadOptions(options);
  }

  /** The bootstrap addresses for `@ottla/client`, such as `["127.0.0.1:10242"]`. With `imitate`, they are {@link kafkaBootstrap}. */
  get bootstrap(): string[] {
    return [...this.#brokers.addresses.bootstrap];
  }

  /** The bootstrap addresses for Kafka's clients: `new Kafka({ brokers: cluster.kafkaBootstrap })`. */
  get kafkaBootstrap(): string[] {
    return [...this.#brokers.addresses.kafkaBootstrap];
  }

  /** The URL of the schema registry, such as `http://127.0.0.1:40123`. It stays the same when brokers are killed. */
  get schemaRegistry(): string {
    return this.#brokers.addresses.schemaRegistry;
  }

  /**
   * The credentials of a user from the option `users`. For kafkajs:
   * `{ ssl: { ca }, sasl: { mechanism: "plain", username: user, password } }`; for `@ottla/client`: `{ tls: { ca }, user, password }`.
   * @throws Error for an unknown user
   */
  login(user: string): Login {
    const { logins } = this.#brokers.addresses;
    const password = logins?.passwords[user];
    if (logins === null || password === undefined)
      throw new Error(`The cluster has no user ${user}; name it in the option users: { ${user}: { read: ["orders"] } }`);
    return { user, password, ca: logins.ca };
  }

  /** Resolves once the cluster accepts requests. Calling it is optional: every other method waits for the start. */
  async start(): Promise<this> {
    // Any call will do, because the thread answers only after the cluster has started.
    await this.#brokers.call("controller");
    return this;
  }

  createTopic(topic: AnyTopic, options: Omit<TopicOptions, "name"> = {}): Promise<CreatedTopic> {
    return this.#brokers.call("createTopics", [{ ...options, name: nameOf(topic) }]).then(([created]) => created as CreatedTopic);
  }

  /** Writes records with the codecs of their topic, as a producer does. Resolves once every in-sync replica has them. */
  send<V, K, T extends boolean = boolean>(
    topic: TopicAccepting<V, K, T>,
    records: NoInfer<OutgoingRecordFor<V, K, T> | readonly OutgoingRecordFor<V, K, T>[]>,
    options?: WaitOptions,
  ): Promise<RecordMetadata[]>;
  /** Writes records. Resolves once every in-sync replica has them. */
  send(topic: string, records: RecordToSend | readonly RecordToSend[], options?: WaitOptions & EncodeOptions): Promise<RecordMetadata[]>;
  send(
    topic: string | Topic<unknown, unknown>,
    records: OutgoingRecord<unknown, unknown> | readonly OutgoingRecord<unknown, unknown>[],
    options: WaitOptions & EncodeOptions = {},
  ): Promise<RecordMetadata[]> {
    const all = [records].flat();
    for (const record of all) warnOfIgnoredFields(record);
    if (typeof topic !== "string") return this.#sendTyped(topic, all, options);
    const { encode, keyMessage, valueMessage, idsInHeaders } = options;
    const [keySchema, valueSchema] = [options.keySchema?.toString(), options.valueSchema?.toString()];
    const hasSchema = encode === true || valueSchema !== undefined || valueMessage !== undefined;
    const outgoing = all.map((record) => toOutgoingRecord(record as RecordToSend, hasSchema));
    const encoding = { encode, keySchema, valueSchema, keyMessage, valueMessage, idsInHeaders };
    return this.#brokers.call("send", topic, outgoing, this.#timeoutMs(options), encoding);
  }

  /** Waits until a topic has at least `count` records, and returns all its records, decoded by its codecs, the oldest first.
   * @throws Error on timeout, listing the records that did arrive; RecordDecodeError */
  received<T extends Exclude<AnyTopic, string>>(topic: T, count?: number, options?: WaitOptions): Promise<TypedRecord<T>[]>;
  /** Waits until a topic has at least `count` records, and returns all its records, the oldest first. Without a count it does not wait.
   * @param options.decode whether keys and values that name a schema of the cluster's registry are decoded
   * @throws Error on timeout, listing the records that did arrive */
  received<V = unknown>(topic: string, count?: number, options?: WaitOptions & { readonly decode?: boolean }): Promise<ReceivedRecord<V>[]>;
  async received(
    topic: string | Topic<unknown, unknown>,
    count = 0,
    options: WaitOptions & { readonly decode?: boolean } = {},
  ): Promise<ReceivedRecord<unknown, unknown>[]> {
    const records = await this.#brokers.call("received", nameOf(topic), count, this.#timeoutMs(options), options.decode === true);
    if (typeof topic === "string") return records.map((record) => toReceivedRecord(record));
    const typed = await this.#typedRecords();
    await typed.prepare(topic, records, this.#registryDeadline(options));
    return typed.decode(topic, records);
  }

  /**
   * Waits until the members of a consumer group are assigned their partitions and fetch them. Records sent from then on reach the group,
   * even if it starts at the latest offset.
   * @param options.members how many members the group must have; 1 by default
   */
  ready(group: string, options: WaitOptions & { readonly members?: number } = {}): Promise<void> {
    return this.#brokers.call("ready", group, options.members ?? 1, this.#timeoutMs(options));
  }

  /**
   * Waits until a consumer group has committed all records of its topics, or a share group has finished all its records, including those
   * scheduled for later.
   */
  caughtUp(group: string, options: WaitOptions = {}): Promise<void> {
    return this.#brokers.call("caughtUp", group, this.#timeoutMs(options));
  }

  /** Writes the records of a file that `ottla capture` has created, with their partitions, order and times. Schemas that it has
   * saved are registered, and the records get their ids.
   * @returns the number of records */
  load(path: string): Promise<number> {
    return this.#brokers.call("load", resolve(path));
  }

  /** The broker with this node id. The ids are 1, 2, … */
  broker(nodeId: number): TestBroker {
    return new TestBroker(
      () => this.#brokers,
      async () => nodeId,
    );
  }

  /**
   * The leader of a partition: `await cluster.leaderOf("orders").kill()`. It is looked up at the first action on the result. With several
   * brokers it is never the {@link coordinator}.
   */
  leaderOf(topic: AnyTopic, partition = 0): TestBroker {
    return new TestBroker(
      () => this.#brokers,
      () => this.#brokers.call("leaderOf", nameOf(topic), partition, this.#timeoutMs({})),
    );
  }

  /**
   * The group coordinator for Kafka's clients: the broker with the highest id, as long as it runs. Kill it to see how a service copes with
   * that; kafkajs takes about half a minute.
   */
  coordinator(): TestBroker {
    return new TestBroker(
      () => this.#brokers,
      () => this.#brokers.call("coordinator"),
    );
  }

  /** The broker that is the active controller. It is looked up at the first action on the result. */
  controller(): TestBroker {
    return new TestBroker(
      () => this.#brokers,
      () => this.#brokers.call("controller"),
    );
  }

  /** Injects a fault into the next requests of clients: `cluster.answer("Produce", "NOT_LEADER_OR_FOLLOWER", { times: 2 })`.
   * @param api Kafka's name of the request, such as Produce, Fetch, Metadata, JoinGroup or OffsetCommit */
  async answer(api: string, outcome: Outcome, { times = 1, topic, clientId, optional = false }: AnswerOptions = {}): Promise<void> {
    if (!(times >= 1)) throw new RangeError(`Cannot inject a fault with times: ${times}; the number must be 1 or more`);
    await this.#brokers.call("answer", {
      api,
      fault: faultOf(outcome),
      times,
      topic: topic === undefined ? null : nameOf(topic),
      clientId: clientId ?? null,
      optional,
    });
  }

  /** Expires the records and open transactions, and on an imitated Kafka the committed offsets, that would expire within this time. No
   * clock is changed.
   * @param time such as "8d", "90min" or "30s" */
  passTime(time: string): Promise<void> {
    const ms = parseDurationMs(time);
    if (ms === null) throw new RangeError(`"${time}" is not a duration: write a number with ms, s, min, h or d, such as "8d"`);
    return this.#brokers.call("passTime", ms);
  }

  /**
   * Removes all records, open transactions, groups without members and the state of stream applications that have stopped. Ends all faults,
   * and restarts brokers that were killed. Settings, quotas, ACLs, added users and deleted topics become what they were after the previous
   * reset; the first reset keeps them, so call it before the first test. Topics stay. Subjects that are not in the set-up are removed; their
   * ids stay valid, because clients keep them.
   */
  async reset(): Promise<void> {
    warnOfUnmetFaults(await this.#brokers.call("dropAnswers"));
    await this.#brokers.call("reset");
  }

  async close(): Promise<void> {
    const thread = this.#thread;
    this.#thread = null;
    // A cluster that has failed must still close.
    if (thread !== null) warnOfUnmetFaults(await thread.call("dropAnswers").catch(() => null));
    await thread?.close();
  }

  /** @internal
   * @throws Error if the test has ordered a fault that no request has met */
  async endTest(): Promise<void> {
    const thread = this.#thread;
    if (thread === null) return;
    const unmet = await thread.call("dropAnswers");
    await thread.call("endTest");
    if (unmet !== null) throw new Error(unmet);
  }

  /**
   * Closes the cluster once all clients have disconnected. It waits for them because a test runner may call it before the service under
   * test is stopped.
   * @internal
   */
  async release(): Promise<void> {
    const thread = this.#thread;
    this.#thread = null;
    await thread?.release();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** @internal
   * @param timeoutMs returns the timeout of a call that names none; null outside of a test */
  setDefaultTimeout(timeoutMs: () => number | null): void {
    this.#defaultTimeoutMs = timeoutMs;
  }

  async #sendTyped(
    topic: Topic<unknown, unknown>,
    records: readonly OutgoingRecord<unknown, unknown>[],
    options: WaitOptions,
  ): Promise<RecordMetadata[]> {
    const typed = await this.#typedRecords();
    const encoded = await typed.encode(topic, records, this.#registryDeadline(options));
    return this.#brokers.call("send", topic.name, encoded, this.#timeoutMs(options));
  }

  /** A new one for each call: it caches the ids of schemas, and would not register them again after a reset. */
  async #typedRecords(): Promise<TypedRecords> {
    // Imported lazily, so that tests without typed topics do not load the client.
    const [{ TypedRecords }, registry] = await Promise.all([import("./typed-records.ts"), this.#brokers.call("registryAccess")]);
    return new TypedRecords(registry);
  }

  #registryDeadline(options: WaitOptions): AbortSignal {
    return AbortSignal.timeout(Math.ceil(Math.max(MIN_REGISTRY_TIMEOUT_MS, this.#timeoutMs(options))));
  }

  get #brokers(): BrokersThread {
    this.#thread ??= new BrokersThread(threadOptions(this.#options));
    return this.#thread;
  }

  #timeoutMs({ timeoutMs }: WaitOptions): number {
    this.onNextWait?.();
    this.onNextWait = null;
    return timeoutMs ?? this.#defaultTimeoutMs() ?? DEFAULT_TIMEOUT_MS;
  }
}

/** Starts a cluster. Close it at the end, or write `await using cluster = await startCluster()`. */
export function startCluster(options: ClusterOptions = {}): Promise<Cluster> {
  return new Cluster(options).start();
}

function warnOfUnmetFaults(message: string | null): void {
  if (message !== null) process.emitWarning(message, { code: "OTTLA_UNMET_FAULT" });
}

function faultOf(outcome: Outcome): AnswerFault {
  if (typeof outcome === "object") return { kind: "late", ms: outcome.lateMs };
  if (outcome === "never" || outcome === "lost-request" || outcome === "lost-answer") return { kind: outcome };
  return { kind: "error", error: outcome };
}
