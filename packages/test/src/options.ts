import type { NewTopic, Rights, Setup, Topic, TopicSetup } from "@ottla/client";
import type { Settings } from "@ottla/node";
import type { ImitatedCluster } from "@ottla/testbed";
import type { ThreadData } from "./thread/messages.ts";

export type TopicOptions = Pick<NewTopic, "name" | "partitions" | "replicationFactor" | "configs">;

/** A topic by its name, or a typed one that `topic()` of `@ottla/client` has created. */
export type AnyTopic = string | Topic<unknown, unknown, never, never>;

/** The users of a cluster by their names. */
export type Users = Readonly<Record<string, Rights>>;

/** A set-up as `admin.apply` takes it, and the brokers to run it on. The cluster id of the set-up is ignored. */
export interface ClusterOptions extends Setup {
  /** How many brokers the cluster has, from 1 to 9. 1 by default; with 3 the cluster survives the loss of one. */
  readonly brokers?: number;
  /**
   * Topics to create at the start; others are created when they are first used. A topic has as many partitions as there are brokers, unless
   * `partitions` says otherwise. For a typed topic that is `{ ...orders, partitions: 1 }`. Their schemas are registered.
   * `replicationFactor` and `min.insync.replicas` are lowered to the number of brokers. Without an object store, no topic is tiered.
   */
  readonly topics?: readonly (string | TopicSetup)[];
  /** Settings of the brokers by their dotted names, such as `{ "auto.create.topics.enable": false }`. */
  readonly settings?: Settings;
  /**
   * Users with their permissions: `{ billing: { read: ["orders"], write: ["invoices"], groups: ["billing"] } }`. With this option the
   * brokers encrypt all connections and require a password, which `Cluster.login` returns.
   */
  readonly users?: Users;
  /**
   * Makes the Kafka listeners imitate another cluster: its API versions, its rules for topics, and commits that become visible only after
   * they are answered. `Cluster.bootstrap` then has their addresses, so `@ottla/client` speaks Kafka's protocol.
   */
  readonly imitate?: ImitatedCluster;
}

const BROKERS_MAX = 9;
const optionNames = ["brokers", "topics", "settings", "users", "quotas", "defaults", "groups", "cluster", "partial", "imitate"];
/** Repeated here, because the test's thread must not load the brokers. */
const imitatedClusters = Object.keys({
  "kafka-3.6": true,
  "kafka-3.9": true,
  "kafka-4": true,
  "confluent-cloud": true,
  "msk-serverless": true,
} satisfies Record<ImitatedCluster, true>);

/** @throws RangeError if the brokers cannot imitate this cluster */
export function checkImitated(imitate: ImitatedCluster | null): void {
  if (imitate !== null && !imitatedClusters.includes(imitate))
    throw new RangeError(`Cannot imitate ${JSON.stringify(imitate)}; choose one of ${imitatedClusters.join(", ")}`);
}

/** Validates the options, and fills in their defaults for the thread in which the brokers run.
 * @throws TypeError or RangeError naming the option that is wrong */
export function threadOptions(options: ClusterOptions): Omit<ThreadData, "started"> {
  const { brokers = 1, settings = {}, imitate = null } = options;
  const unknown = Object.keys(options).find((name) => !optionNames.includes(name));
  if (unknown !== undefined) throw new TypeError(`A test cluster has no option ${unknown}; the options are ${optionNames.join(", ")}`);
  if (!Number.isInteger(brokers) || brokers < 1 || brokers > BROKERS_MAX)
    throw new RangeError(`Cannot start a cluster with brokers: ${String(brokers)}; the number must be from 1 to ${BROKERS_MAX}`);
  checkImitated(imitate);
  return { brokers, settings, imitate, setup: plainSetup(options, brokers, "remote.storage.url" in settings) };
}

export function nameOf(topic: AnyTopic): string {
  return typeof topic === "string" ? topic : topic.name;
}

/** Leaves out the codecs of a typed topic, because functions cannot be posted to another thread. */
export function newTopic(topic: AnyTopic | TopicOptions): TopicOptions {
  if (typeof topic === "string") return { name: topic };
  const { key: _key, value: _value, ...rest }: TopicOptions & { readonly key?: unknown; readonly value?: unknown } = topic;
  return rest;
}

/** Replaces codecs by their schemas, and typed topics in rights by their names, because functions cannot be posted to another thread. */
function plainSetup({ topics = [], users, quotas = [], defaults, groups }: Setup, brokers: number, hasObjectStore: boolean): Setup {
  const plainTopic = (topic: TopicSetup): TopicSetup => {
    const schemas = (part: "key" | "value", source = topic[part] ?? []): NonNullable<TopicSetup["key"]> =>
      typeof source === "object" && "decode" in source ? (source.registration?.schemas(topic.name, part) ?? []) : source;
    return { ...fitted(topic, brokers, hasObjectStore), key: schemas("key"), value: schemas("value") };
  };
  const named = users && JSON.parse(JSON.stringify(users, (_, value) => (typeof value?.name === "string" ? value.name : value)));
  return {
    topics: topics.map((topic) => (typeof topic === "string" ? topic : plainTopic(topic))),
    quotas,
    ...(named && { users: named }),
    ...(defaults && { defaults: fittedSettings(defaults, brokers, hasObjectStore) }),
    ...(groups && { groups }),
  };
}

/** A set-up may have been written for a larger cluster. */
function fitted(topic: TopicSetup, brokers: number, hasObjectStore: boolean): TopicSetup {
  const configs = fittedSettings(topic.configs, brokers, hasObjectStore);
  return { ...topic, configs, ...((topic.replicationFactor ?? 0) > brokers && { replicationFactor: brokers }) };
}

function fittedSettings(given: TopicSetup["configs"], brokers: number, hasObjectStore: boolean): NonNullable<TopicSetup["configs"]> {
  const configs = { ...given };
  if (Number(configs["min.insync.replicas"]) > brokers) configs["min.insync.replicas"] = brokers;
  if (!hasObjectStore) delete configs["remote.storage.enable"];
  return configs;
}
