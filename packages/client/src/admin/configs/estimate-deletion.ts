import { type DeletionEstimate, ProtocolError } from "@ottla/protocol";
import { splitBySize } from "@ottla/runtime";
import type { Cluster } from "../../connection/cluster.ts";
import type { Admin } from "../admin.ts";
import { type CallOptions, withMaxSilence } from "../call-options.ts";
import type { OffsetQuery } from "../topics/api.ts";
import type { ConfigChanges } from "./api.ts";
import {
  changesKeeping,
  defaultsOf,
  keepingSettings,
  type NewValues,
  newValuesOf,
  type Tightening,
  tighteningOf,
  valueOf,
} from "./kept-records.ts";

/** By default a broker checks retention this often, so records that expire within this time count too. It also covers clocks that differ. */
const RETENTION_CHECK_MS = 300_000;
/** A broker that is down must not hold up the change for long. */
const SILENCE_MS = 5_000;
const TOPICS_PER_REQUEST = 100;

interface Affected extends Tightening {
  readonly topic: string;
  readonly isTiered: boolean;
  /** Null if the user may not describe the topic. */
  readonly partitions: readonly number[] | null;
}

const UNKNOWN = { ms: Infinity, bytes: Infinity, startsCompaction: false, hasUnknownDefault: true, isTiered: false, partitions: null };

/** The size of the largest replica, by `TOPIC/PARTITION`. */
type Sizes = ReadonlyMap<string, number>;

/** Implements `Admin.estimateDeletion`. */
export async function estimateDeletion(
  admin: Admin,
  cluster: Cluster,
  changes: readonly ConfigChanges[],
  options: CallOptions,
): Promise<DeletionEstimate[]> {
  const affected: Affected[] = [];
  for (const change of changes.filter(changesKeeping)) affected.push(...(await affectedBy(admin, cluster, change, options)));
  const impatient = withMaxSilence(options, SILENCE_MS);
  const sizes = affected.some(({ bytes }) => bytes < Infinity) ? await partitionSizes(admin, impatient) : new Map<string, number>();
  const nowMs = cluster.host.clock.wallMs();
  const estimates: DeletionEstimate[] = [];
  for (const some of splitBySize(affected, TOPICS_PER_REQUEST, () => 1))
    estimates.push(...(await Promise.all(some.map((each) => count(admin, each, { sizes, nowMs }, impatient)))));
  return estimates.filter(({ records }) => records !== 0);
}

async function affectedBy(admin: Admin, cluster: Cluster, change: ConfigChanges, options: CallOptions): Promise<Affected[]> {
  const { resource, set = {} } = change;
  const topics = "topic" in resource ? [resource.topic] : await admin.listTopics(options);
  const broker = "broker" in resource && resource.broker !== "default" ? resource.broker : null;
  const needsDefaults = "topic" in resource && keepingSettings.some((name) => set[name] === null);
  const defaults = needsDefaults ? await topicDefaults(admin, options) : {};
  const mayHaveJobs = cluster.isOttla ? await findJobTopics(admin, options) : () => false;
  const names = [...keepingSettings, "mirror.source", "remote.storage.enable"];
  const affected: Affected[] = [];
  for (const some of splitBySize(topics, TOPICS_PER_REQUEST, () => 1)) {
    const resources = some.map((topic) => ({ topic }));
    const describing = admin.describeConfigs(resources, { ...options, names });
    // Somebody who may change the defaults need not be allowed to read the settings of every topic.
    const described = await ("topic" in resource ? describing : describing.catch(nullIfRejected));
    if (described === null) affected.push(...some.map((topic) => ({ ...UNKNOWN, topic })));
    const tightened = (described ?? []).flatMap(({ resource: each, configs }) => {
      if (!("topic" in each)) return [];
      const tightening = tighteningOf(configs, newValuesOf(change, configs, defaults), mayHaveJobs(each.topic));
      const isTiered = valueOf(configs, "remote.storage.enable") === "true";
      return tightening === null ? [] : { ...tightening, topic: each.topic, isTiered };
    });
    if (tightened.length === 0) continue;
    const tightenedNames = tightened.map(({ topic }) => topic);
    const layouts = await admin.describeTopics(tightenedNames, options).catch(nullIfRejected);
    for (const each of tightened) {
      const all = layouts?.find(({ name }) => name === each.topic)?.partitions;
      const partitions = all?.filter(({ replicas }) => broker === null || replicas.includes(broker)).map(({ partition }) => partition);
      affected.push({ ...each, partitions: partitions ?? null });
    }
  }
  return affected;
}

/** Finds out which topics a share group may read. That is every topic, if the cluster does not tell this user. */
async function findJobTopics(admin: Admin, options: CallOptions): Promise<(topic: string) => boolean> {
  const impatient = withMaxSilence(options, SILENCE_MS);
  const find = async (): Promise<Set<string>> => {
    // The list of groups is whole only for a user who may describe the cluster, and `describeQuorum` refuses the others.
    const [groups] = await Promise.all([admin.listGroups(impatient), admin.describeQuorum(impatient)]);
    const shareGroups = groups.filter(({ type }) => type === "share").map(({ group }) => group);
    return new Set(shareGroups.length === 0 ? [] : (await admin.shareProgress(shareGroups, impatient)).map(({ topic }) => topic));
  };
  const topics = await find().catch(nullIfRejected);
  return (topic) => topics?.has(topic) ?? true;
}

/** Each broker applies its own defaults, so a default on which they differ counts as unknown. */
async function topicDefaults(admin: Admin, options: CallOptions): Promise<NewValues> {
  const { nodes } = await admin.describeCluster(options);
  const brokers = nodes.filter(({ broker, fenced }) => broker && !fenced).map(({ nodeId }) => ({ broker: nodeId }));
  const names = [...keepingSettings, "retention.minutes", "retention.hours"].map((name) => `log.${name}`);
  const described = await admin.describeConfigs(brokers, { ...withMaxSilence(options, SILENCE_MS), names }).catch(nullIfRejected);
  const [first, ...others] = described?.map(({ configs }) => defaultsOf(configs)) ?? [];
  return Object.fromEntries(
    keepingSettings.map((name) => [name, others.every((each) => each[name] === first?.[name]) ? first?.[name] : null]),
  );
}

async function partitionSizes(admin: Admin, options: CallOptions): Promise<Sizes> {
  const sizes = new Map<string, number>();
  for (const { partitions } of (await admin.describeLogDirs(options).catch(nullIfRejected)) ?? [])
    for (const { topic, partition, sizeBytes } of partitions)
      sizes.set(`${topic}/${partition}`, Math.max(sizeBytes, sizes.get(`${topic}/${partition}`) ?? 0));
  return sizes;
}

async function count(
  admin: Admin,
  { topic, partitions, isTiered, ms, bytes, startsCompaction, hasUnknownDefault }: Affected,
  { sizes, nowMs }: { readonly sizes: Sizes; readonly nowMs: number },
  options: CallOptions,
): Promise<DeletionEstimate> {
  const openCause = hasUnknownDefault ? "unknown-default" : startsCompaction ? "compaction" : null;
  const uncounted: DeletionEstimate = { topic, cause: openCause ?? (ms < Infinity ? "age" : "size"), records: null, totalRecords: null };
  if (partitions === null) return uncounted;
  const list = async (at: OffsetQuery["at"]): Promise<Map<number, number>> => {
    const queries = partitions.map((partition) => ({ topic, partition, at }));
    return new Map((await admin.listOffsets(queries, options)).map(({ partition, offset }) => [partition, offset]));
  };
  const keptFromMs = Math.max(0, Math.floor(nowMs + RETENTION_CHECK_MS - ms));
  const offsets = await Promise.all([list("earliest"), list("latest"), list(keptFromMs > 0 ? keptFromMs : "earliest")]).catch(
    nullIfRejected,
  );
  if (offsets === null) return uncounted;
  const [starts, ends, firstKept] = offsets;
  const sums = { all: 0, old: 0, excess: 0, either: 0 };
  for (const partition of partitions) {
    const [start = 0, end = 0, kept = -1] = [starts.get(partition), ends.get(partition), firstKept.get(partition)];
    const all = Math.max(0, end - start);
    // The offset is -1 if no record is new enough.
    const old = kept < 0 ? all : Math.min(all, Math.max(0, kept - start));
    // The size on a broker's disk leaves out what is only in the object store.
    const sizeBytes = isTiered ? undefined : sizes.get(`${topic}/${partition}`);
    if (bytes < Infinity && all > 0 && sizeBytes === undefined) return uncounted;
    const excess = sizeBytes !== undefined && sizeBytes > bytes ? Math.ceil(all * (1 - bytes / sizeBytes)) : 0;
    sums.all += all;
    sums.old += old;
    sums.excess += excess;
    sums.either += Math.max(old, excess);
  }
  if (openCause !== null && sums.either < sums.all) return { topic, cause: openCause, records: sums.all, totalRecords: sums.all };
  return { topic, cause: sums.old >= sums.excess ? "age" : "size", records: sums.either, totalRecords: sums.all };
}

export function nullIfRejected(error: unknown): null {
  if (error instanceof ProtocolError) return null;
  throw error;
}
