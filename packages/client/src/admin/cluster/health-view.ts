import { CLUSTER_RESOURCE, type ErrorName, ProtocolError, resolveMinFreeBytes } from "@ottla/protocol";
import { askForMissingRight } from "../access/missing-right.ts";
import type { Admin } from "../admin.ts";
import { type CallOptions, withMaxSilence } from "../call-options.ts";
import type { TopicDescription } from "../topics/api.ts";
import type { TransactionListing } from "../transactions/api.ts";
import type { BackupDescription, ClusterDescription, ClusterEvent, ControllerOutage, LogDirDescription, QuorumDescription } from "./api.ts";
import type { BalanceProgress } from "./balance.ts";
import { findControllerOutage } from "./find-outage.ts";
import type { ScheduleListing } from "./schedule-listing.ts";

interface BrokerDisk extends LogDirDescription {
  /** The broker refuses records while less than this is free; -1 on Kafka, which has no such limit. */
  readonly leastFreeBytes: number;
}

/** The responses of a cluster from which its status is computed, all fetched at the same time. */
export interface ClusterView {
  readonly cluster: ClusterDescription;
  readonly topics: readonly TopicDescription[];
  /** Null when no controller answered, or the user may not describe the cluster. */
  readonly quorum: QuorumDescription | null;
  readonly directories: readonly BrokerDisk[];
  /** Brokers that are registered as live but did not answer, or refused the user. */
  readonly silent: readonly number[];
  /** The unfinished transactions; also empty if the request for them failed. */
  readonly transactions: readonly TransactionListing[];
  /** Null or left out on Kafka, and if the request failed. */
  readonly backup?: BackupDescription | null;
  /** The latest balance. Null or left out if there has been none, or it could not be described. */
  readonly balance?: BalanceProgress | null;
  /** The schedules whose topics the user may see. */
  readonly schedules?: readonly ScheduleListing[];
  /** The newest events, oldest first. Left out on Kafka, and empty if the request failed. */
  readonly events?: readonly ClusterEvent[];
  /** The rights that the user lacks to see the whole status, each as a sentence that says how to get it. */
  readonly missingRights: readonly string[];
  /** The user who lacks them. */
  readonly principal?: string | undefined;
  /**
   * Whether the user has the right to describe nodes. Without that right even healthy nodes refuse the requests, so none counts as silent.
   */
  readonly mayDescribeNodes: boolean;
  /** What the cluster should have described but has not, such as "the backup". */
  readonly unanswered?: readonly string[];
  /** Whether the view has only the facts of Kafka's protocol. */
  readonly isKafka: boolean;
  /** Present if the broker has lost contact with the controllers, so that `cluster` and `topics` are out of date. */
  readonly outage?: ControllerOutage;
}

type Details = Omit<ClusterView, "cluster" | "isKafka">;

/** A node or controller that is silent for this long is left out, because the status matters most while something is down. */
const PART_SILENCE_MS = 3_000;
/** Kafka may take seconds to authenticate a connection, or to describe the directories of a large broker. */
const KAFKA_PART_SILENCE_MS = 10_000;
/** Enough for several fencings of a broker, each with the elections and ISR changes that it causes. */
const RECENT_EVENTS = 100;
/** Nodes that support this `metadata.version` check their files. A cluster that uses it demotes sick brokers and balances itself. */
const SELF_CARE_LEVEL = 17;
const unreachable: ReadonlySet<ErrorName> = new Set<ErrorName>(["NETWORK_EXCEPTION", "REQUEST_TIMED_OUT"]);
const theCluster = { resourceType: "cluster", resource: CLUSTER_RESOURCE } as const;

/** Describes nodes, topics, controllers, transactions, disks and the backup. */
export async function fetchClusterView(admin: Admin, options: CallOptions): Promise<ClusterView> {
  try {
    return await fetchView(admin, { ...options, native: true });
  } catch (error) {
    // An earlier release of Ottla gives only Kafka's facts over a Kafka listener.
    if (!isUnsupported(error)) throw error;
    return await fetchView(admin, options);
  }
}

async function fetchView(admin: Admin, options: CallOptions): Promise<ClusterView> {
  const [cluster, topics] = await Promise.all([admin.describeCluster(options), admin.describeTopics(undefined, options)]);
  const isKafka = cluster.metadataIndex < 0;
  const live = cluster.nodes.filter(({ broker, fenced }) => broker && !fenced).map(({ nodeId }) => nodeId);
  // Over Kafka's protocol, `controllerId` is set only if the controllers have just responded. There is then no outage to look for.
  const earlyOutage = isKafka && cluster.controllerId >= 0 ? null : await findControllerOutage(admin, options, cluster);
  const limits = withMaxSilence(options, isKafka && earlyOutage === null ? KAFKA_PART_SILENCE_MS : PART_SILENCE_MS);
  const [details, balance, schedules] = await Promise.all([
    (isKafka ? kafkaDetails : ottlaDetails)(admin, topics, live, limits),
    isKafka || lacksSelfCare(cluster, "level") ? null : orNull(admin.describeBalance(limits), limits),
    admin.listSchedules(topics, options),
  ]);
  // A broker notices an outage only after some seconds, so the first check misses an outage that has just begun. If the controllers have
  // not described the quorum in the meantime, we check again.
  const outage =
    earlyOutage ?? (details.quorum === null && details.mayDescribeNodes ? await findControllerOutage(admin, options, cluster) : null);
  return { cluster, isKafka, balance, schedules, ...details, ...(outage !== null && { outage }) };
}

/** Whether the `metadata.version` that the cluster uses, or the highest that all its brokers support, is below {@link SELF_CARE_LEVEL}. */
export function lacksSelfCare({ features }: ClusterDescription, which: "level" | "supportedMax"): boolean {
  return features.some((feature) => feature.name === "metadata.version" && feature[which] < SELF_CARE_LEVEL);
}

async function ottlaDetails(
  admin: Admin,
  topics: readonly TopicDescription[],
  live: readonly number[],
  options: CallOptions,
): Promise<Details> {
  const wantedRights = [theCluster, { ...theCluster, operation: "describeConfigs" }, { resourceType: "topic", resource: "*" }] as const;
  const [completed, backup, quorum, events, transactions, rights, directories] = await Promise.all([
    withReplicaRules(admin, topics, options),
    orNull(admin.describeBackup(options), options),
    orNull(admin.describeQuorum(options), options),
    orNull(admin.describeEvents({ ...options, limit: RECENT_EVENTS }), options),
    orNull(admin.listTransactions({ ...options, unfinished: true }), options),
    orNull(Promise.all(wantedRights.map((wanted) => askForMissingRight(admin, wanted, options))), options),
    Promise.all(live.map((nodeId) => orNull(diskOf(admin, nodeId, options), options))),
  ]);
  const missingRights = rights ?? [];
  const answers = { "the backup": backup, "its events": events, "its transactions": transactions, "this user's permissions": rights };
  return {
    topics: completed,
    unanswered: Object.entries(answers).flatMap(([subject, answer]) => (answer === null ? [subject] : [])),
    backup,
    quorum,
    events: events ?? [],
    directories: directories.filter((one) => one !== null),
    silent: live.filter((_, at) => directories[at] === null),
    transactions: transactions ?? [],
    missingRights: [...new Set(missingRights.flatMap((missing) => missing?.reason ?? []))],
    principal: missingRights.find((missing) => missing !== null)?.principal,
    // The user may describe nodes with the first two rights: describe and describeConfigs on the cluster.
    mayDescribeNodes: missingRights.slice(0, 2).every((missing) => missing === null),
  };
}

async function diskOf(admin: Admin, nodeId: number, options: CallOptions): Promise<BrokerDisk> {
  const [[directory], [described]] = await Promise.all([
    admin.describeLogDirs({ ...options, nodes: [nodeId] }),
    admin.describeConfigs([{ broker: nodeId }], { ...options, names: ["log.min.free.bytes"] }),
  ]);
  const setting = described?.configs[0]?.value;
  if (!directory || !setting) throw new Error(`Broker ${nodeId} reported neither its log directory nor log.min.free.bytes`);
  return { ...directory, leastFreeBytes: resolveMinFreeBytes(Number(setting), directory.totalBytes) };
}

/** Managed services reject several of these requests, so only a broker that cannot be reached counts as silent. */
async function kafkaDetails(
  admin: Admin,
  topics: readonly TopicDescription[],
  live: readonly number[],
  options: CallOptions,
): Promise<Details> {
  const errors = new Map<number, ErrorName>();
  const disksOf = (nodeId: number): Promise<LogDirDescription[]> =>
    admin.describeLogDirs({ ...options, nodes: [nodeId] }).catch((error: unknown) => {
      options.signal?.throwIfAborted();
      if (!(error instanceof ProtocolError)) throw error;
      errors.set(nodeId, error.error);
      return [];
    });
  const [completed, quorum, transactions, directories] = await Promise.all([
    withReplicaRules(admin, topics, options),
    orNull(admin.describeQuorum(options), options),
    orNull(admin.listTransactions({ ...options, unfinished: true }), options),
    Promise.all(live.map(disksOf)),
  ]);
  const isDenied = [...errors.values()].includes("CLUSTER_AUTHORIZATION_FAILED");
  return {
    topics: completed,
    quorum,
    directories: directories.flat().map((directory) => ({ ...directory, leastFreeBytes: -1 })),
    silent: [...errors].filter(([, error]) => unreachable.has(error)).map(([nodeId]) => nodeId),
    transactions: transactions ?? [],
    missingRights: isDenied ? ["This user lacks the permission Describe on the cluster, so disks and controllers are not checked"] : [],
    mayDescribeNodes: !isDenied,
  };
}

/** Kafka's metadata lacks min.insync.replicas and reassignments. They are requested only while a replica is out of sync. */
async function withReplicaRules(
  admin: Admin,
  topics: readonly TopicDescription[],
  options: CallOptions,
): Promise<readonly TopicDescription[]> {
  const short = topics.filter(({ partitions }) =>
    partitions.some((one) => one.minInSync < 0 && one.inSyncReplicas.length < one.replicas.length),
  );
  if (short.length === 0) return topics;
  const resources = short.map(({ name }) => ({ topic: name }));
  const [described, reassignments] = await Promise.all([
    orNull(admin.describeConfigs(resources, { ...options, names: ["min.insync.replicas"] }), options),
    orNull(admin.listReassignments(options), options),
  ]);
  const minimums = new Map(described?.map(({ resource, configs }) => ["topic" in resource ? resource.topic : "", configs[0]?.value]));
  const moves = new Map(reassignments?.map(({ topic, partition, adding, removing }) => [`${topic}-${partition}`, { adding, removing }]));
  return topics.map((topic) => ({
    ...topic,
    partitions: topic.partitions.map((one) => ({
      ...one,
      ...moves.get(`${topic.name}-${one.partition}`),
      minInSync: Math.min(one.replicas.length, Number(minimums.get(topic.name) ?? -1)),
    })),
  }));
}

function orNull<T>(answer: Promise<T>, { signal, native }: CallOptions): Promise<T | null> {
  return answer.catch((error: unknown) => {
    signal?.throwIfAborted();
    if (!(error instanceof Error) || (native && isUnsupported(error))) throw error;
    return null;
  });
}

function isUnsupported(error: unknown): boolean {
  return error instanceof ProtocolError && error.error === "UNSUPPORTED_VERSION";
}
