import type { CreatedTopic, NewTopic, OutgoingRecord, RecordMetadata, SchemaRegistryOptions, Setup } from "@ottla/client";
import type { LinkProfile } from "@ottla/host";
import type { EncodingOptions } from "@ottla/records";
import { waitUntilCaughtUp, waitForGroupReady } from "./operations/groups.ts";
import { CaptureLoader } from "./operations/load.ts";
import { leaderOf } from "./operations/leaders.ts";
import { TimeSkipper } from "./operations/pass-time.ts";
import { decodeRecords, type PlainRecord, waitForTopicRecords, send } from "./operations/records.ts";
import { applySetup } from "./operations/setup.ts";
import { registryAccess } from "./operations/schemas.ts";
import { healBrokers, removeData } from "./reset/reset.ts";
import { TestChanges } from "./reset/test-changes.ts";
import { TestSchemas } from "./reset/test-schemas.ts";
import { type AnswerOrder, OrderedAnswers } from "./operations/ordered-answers.ts";
import type { BrokerCluster } from "./brokers/broker-cluster.ts";

/** The actions that a test can apply to a broker, each with the type of its argument. */
export interface BrokerActions {
  kill: undefined;
  stop: undefined;
  start: undefined;
  freeze: undefined;
  thaw: undefined;
  cutOff: "brokers" | "clients" | "everybody";
  reconnect: undefined;
  makeUnreachable: undefined;
  slowDown: number;
  slowLink: LinkProfile | null;
  slowDisk: number;
  hangDisk: undefined;
  damageDisk: undefined;
  healDisk: undefined;
  fillDisk: undefined;
  freeDisk: undefined;
}

export type BrokerAction = keyof BrokerActions;

/**
 * What a test can ask of its brokers. These methods run in the brokers' thread; the test calls them by sending a message to that thread.
 */
export class Calls {
  readonly #cluster: BrokerCluster;
  readonly #passedTime: TimeSkipper;
  readonly #loader: CaptureLoader;
  readonly #answers: OrderedAnswers;
  readonly #changes: TestChanges;
  readonly #schemas: TestSchemas;
  #groups: Setup["groups"];
  readonly #onClosed: () => void;

  /** @param onClosed called when the cluster finally closes, if {@link release} has returned false */
  constructor(cluster: BrokerCluster, onClosed: () => void) {
    this.#onClosed = onClosed;
    this.#cluster = cluster;
    this.#passedTime = new TimeSkipper(cluster);
    this.#loader = new CaptureLoader(cluster);
    this.#answers = new OrderedAnswers(cluster);
    this.#changes = new TestChanges(cluster);
    this.#schemas = new TestSchemas(cluster.registry);
    // A test has to register the schemas that its service meets in production, which it often cannot correct.
    cluster.registry.isLenient = true;
  }

  /** Applies the set-up of the cluster. Its schemas do not count as a test's, so a reset keeps them. */
  async setUp(setup: Setup): Promise<void> {
    await applySetup(this.#cluster, setup);
    this.#groups = setup.groups;
    await this.#schemas.keepPresent();
  }

  createTopics(topics: readonly NewTopic[]): Promise<CreatedTopic[]> {
    return this.#cluster.ottla.admin().createTopics(topics);
  }

  send(topic: string, records: readonly OutgoingRecord[], timeoutMs: number, encoding?: EncodingOptions): Promise<RecordMetadata[]> {
    return send(this.#cluster, topic, records, timeoutMs, encoding);
  }

  /** Waits until the topic has at least `count` records, and returns all its records. */
  async received(topic: string, count: number, timeoutMs: number, decodes = false): Promise<PlainRecord[]> {
    const records = await waitForTopicRecords(this.#cluster, topic, count, timeoutMs);
    return decodes ? decodeRecords(this.#cluster, records) : records;
  }

  /** How the test's thread reaches the schema registry with all permissions. */
  async registryAccess(): Promise<SchemaRegistryOptions> {
    return registryAccess(this.#cluster);
  }

  /** Waits until the group has at least `members` members, which are assigned their partitions and fetch them. */
  ready(group: string, members: number, timeoutMs: number): Promise<void> {
    return waitForGroupReady(this.#cluster, group, members, timeoutMs);
  }

  /** Waits until a consumer group has committed all records of its topics, or a share group has finished all of them. */
  caughtUp(group: string, timeoutMs: number): Promise<void> {
    return waitUntilCaughtUp(this.#cluster, group, timeoutMs);
  }

  leaderOf(topic: string, partition: number, timeoutMs: number): Promise<number> {
    return leaderOf(this.#cluster, topic, partition, timeoutMs);
  }

  /** Produces the records of a file that `ottla capture` has created, and returns their number.
   * @param path of a file on this machine */
  load(path: string): Promise<number> {
    return this.#loader.load(path);
  }

  /** Returns the node id of the broker that coordinates the groups of Kafka's clients. */
  async coordinator(): Promise<number> {
    return this.#cluster.coordinator.nodeId;
  }

  /** Returns the node id of the active controller. */
  async controller(): Promise<number> {
    return (await this.#cluster.ottla.admin().describeCluster()).controllerId;
  }

  /** Applies an action, such as `kill`, to one broker. */
  async broker<A extends BrokerAction>(nodeId: number, action: A, argument: BrokerActions[A]): Promise<void> {
    const broker = this.#cluster.broker(nodeId);
    if (action === "makeUnreachable" && this.#cluster.brokers.length === 1)
      throw new Error(
        'makeUnreachable() keeps other brokers out, but there are none: start the cluster with { brokers: 3 }, or use cutOff("clients")',
      );
    const act = broker[action] as (given: BrokerActions[A]) => void | Promise<void>;
    await act.call(broker, argument);
  }

  /** Injects a fault, such as an error response, into the next requests that clients send to one Kafka API. */
  answer(order: AnswerOrder): Promise<void> {
    return this.#answers.add(order);
  }

  /** Drops the pending faults of {@link answer}.
   * @returns a message about those that no request has met; null if there are none */
  async dropAnswers(): Promise<string | null> {
    return this.#answers.drop();
  }

  /**
   * Treats existing records, committed offsets and open transactions as `ms` older, and removes those that have then expired. No clock
   * changes.
   */
  passTime(ms: number): Promise<void> {
    return this.#passedTime.pass(ms);
  }

  /** Notes what the test has administered, for {@link reset} to undo. */
  async endTest(): Promise<void> {
    if (this.#schemas.wereChanged) await healBrokers(this.#cluster);
    await Promise.all([this.#changes.endTest(), this.#schemas.endTest()]);
  }

  /** Empties the cluster for the next test. */
  async reset(): Promise<void> {
    this.#passedTime.clear();
    await healBrokers(this.#cluster);
    await this.#changes.undo();
    await Promise.all([removeData(this.#cluster), this.#loader.restoreRetention(), this.#schemas.reset()]);
    // Removing a share group takes its settings with it.
    if (this.#groups !== undefined) await applySetup(this.#cluster, { groups: this.#groups });
    await this.#changes.startTest();
  }

  /** As {@link close}, but the brokers keep running until all clients have disconnected.
   * @returns true if no client was connected, so that the cluster is already closed */
  release(): Promise<boolean> {
    return this.#cluster.release(this.#onClosed);
  }

  async close(): Promise<void> {
    await this.#cluster[Symbol.asyncDispose]();
  }
}

/** The names of the calls. */
export type CallName = keyof Calls;
