import type { Admin, Ottla } from "@ottla/client";
import { type Cluster, errorOfResponse, listOffsets, type PartitionRequest, type TopicInfo } from "@ottla/client/internal";
import { pb, ProtocolError, uuidFromBytes } from "@ottla/protocol";
import { abortable, AdaptiveWindow, type Clock, splitBySize } from "@ottla/runtime";

/** Limits the size of a DescribeConfigs response. It includes the documentation of each setting, which makes about 15 kB for each topic. */
const TOPICS_PER_REQUEST = 100;
const PARTITIONS_PER_REQUEST = 5_000;
const FETCH_WINDOW_BYTES = 8 << 20;
/** How long a lookup of offsets waits for a partition without a leader. The offsets of the other partitions are delayed as long. */
const OFFSETS_TIMEOUT_MS = 5_000;
/** The arguments of ListOffsets for the log start offset, the high watermark and the last stable offset. */
const BOUNDS = {
  start: { timestamp: -2, isolation: 0 },
  end: { timestamp: -1, isolation: 0 },
  stable: { timestamp: -1, isolation: 1 },
} as const;

export const TIMESTAMP_LIMITS = {
  before: "message.timestamp.before.max.ms",
  after: "message.timestamp.after.max.ms",
  both: "message.timestamp.difference.max.ms",
} as const;

export interface Topic extends TopicInfo {
  /** The topic's settings, including the values that come from the cluster's defaults. */
  readonly settings: ReadonlyMap<string, string>;
  /** The names of the settings that are set on the topic itself. */
  readonly explicit: readonly string[];
  /** Whether nobody has set retention.ms for the topic, its cluster or the broker that has described it. */
  readonly inheritsDefaultRetention: boolean;
}

/** By {@link keyOf}. */
export type Offsets = ReadonlyMap<string, number | ProtocolError>;

/**
 * A "side" is one of the two clusters: the source or the target. It is usable until its client is closed, and its signal aborts its
 * requests.
 */
export class Side {
  readonly ottla: Ottla;
  readonly admin: Admin;
  readonly cluster: Cluster;
  readonly clock: Clock;
  readonly limits: { readonly signal: AbortSignal };
  /**
   * Limits for requests that time out only if the broker is silent. They have no overall timeout, because a response may have megabytes,
   * and shares its link with the records that are being copied.
   */
  readonly callLimits: { readonly signal: AbortSignal; readonly timeoutMs: number; readonly silenceMs: number };
  /** Sizes the fetches that read a range of one partition. The copier has windows of its own. */
  readonly fetchWindow = new AdaptiveWindow({ maxBytes: FETCH_WINDOW_BYTES });
  /** Known after {@link topics}. */
  clusterId = "";
  /**
   * The names of the topics that the last call of {@link topics} has seen, whether they were included or not. The brokers' own internal
   * topics are left out.
   */
  topicNames: readonly string[] = [];
  readonly #unwatch = new Map<string, () => void>();

  constructor(ottla: Ottla, signal: AbortSignal) {
    this.ottla = ottla;
    this.admin = ottla.admin();
    this.cluster = ottla.context.cluster;
    this.clock = this.cluster.host.clock;
    this.limits = { signal };
    this.callLimits = { signal, timeoutMs: Infinity, silenceMs: this.cluster.requestTimeoutMs };
  }

  /** Describes the included topics, and keeps track of their leaders from now on. */
  async topics(includes: (name: string) => boolean): Promise<Map<string, Topic | ProtocolError>> {
    const { cluster, callLimits: limits } = this;
    const value = pb.MetadataCall.create({ allTopics: true });
    const listed = await cluster.call("metadata", { case: "metadata", value }, limits);
    this.clusterId = listed.clusterId;
    this.topicNames = listed.topics.map(({ name }) => name).filter((name) => !cluster.traits.internalTopics.has(name));
    const names = this.topicNames.filter(includes).sort();
    await this.#watch(new Set(names));
    const topics = new Map<string, Topic | ProtocolError>();
    for (const some of splitBySize(names, TOPICS_PER_REQUEST, () => 1)) {
      const resources = some.map((name) => ({ type: pb.ResourceType.RESOURCE_TOPIC, name, keys: [] }));
      const described = await cluster.call("describeConfigs", { case: "describeConfigs", value: { resources } }, limits);
      for (const resource of described.resources) topics.set(resource.name, this.#topicOf(resource));
    }
    return topics;
  }

  async offsets(partitions: readonly PartitionRequest[], bound: keyof typeof BOUNDS): Promise<Offsets> {
    const { timestamp, isolation } = BOUNDS[bound];
    const requests = partitions.map(({ topic, partition }) => ({ topic, partition, timestamp }));
    const listed = await listOffsets(this.cluster, requests, isolation, { ...this.callLimits, silenceMs: OFFSETS_TIMEOUT_MS });
    return new Map(Array.from(listed, ([request, found]) => [keyOf(request), found instanceof ProtocolError ? found : found.offset]));
  }

  /** @throws ProtocolError */
  async offset(partition: PartitionRequest, bound: keyof typeof BOUNDS): Promise<number> {
    return offsetIn(await this.offsets([partition], bound), partition);
  }

  /** By {@link keyOf}. */
  async groupOffsets(group: string): Promise<Map<string, pb.FetchedOffset>> {
    const { offsets } = await this.cluster.call(
      "fetchOffsets",
      { case: "fetchOffsets", value: { group, partitions: [] } },
      this.callLimits,
    );
    return new Map(offsets.filter(({ offset }) => offset >= 0).map((each) => [keyOfResponse(each), each]));
  }

  /**
   * Whether an open transaction has committed an offset for the group. The partitions are named in the request, because otherwise brokers
   * leave out a partition whose only offset is still pending.
   */
  async hasPendingOffset(group: string, among: readonly PartitionRequest[]): Promise<boolean> {
    for (const some of splitBySize(among, PARTITIONS_PER_REQUEST, () => 1)) {
      const value = { group, partitions: some.map(({ topic, partition }) => ({ topicId: topic.idBytes, partition })) };
      const { offsets } = await this.cluster.call("fetchOffsets", { case: "fetchOffsets", value }, this.callLimits);
      if (offsets.some(({ pending }) => pending)) return true;
    }
    return false;
  }

  async createTopicIfMissing(name: string, partitions: number, configs: Readonly<Record<string, string>>): Promise<void> {
    await this.admin.createTopic({ name, partitions, configs }, this.limits).catch((error: unknown) => {
      if (!(error instanceof ProtocolError) || error.error !== "TOPIC_ALREADY_EXISTS") throw error;
    });
  }

  async setTopic(topic: string, set: Readonly<Record<string, string | null>>): Promise<void> {
    await this.admin.alterConfigs([{ resource: { topic }, set }], this.limits);
  }

  async #watch(names: ReadonlySet<string>): Promise<void> {
    const { metadata } = this.cluster;
    for (const [name, unwatch] of this.#unwatch)
      if (!names.has(name)) {
        unwatch();
        this.#unwatch.delete(name);
      }
    for (const name of names) if (!this.#unwatch.has(name)) this.#unwatch.set(name, metadata.watch(name));
    await abortable(metadata.refresh(), this.limits.signal);
  }

  #topicOf(resource: pb.DescribeConfigsAnswer["resources"][number]): Topic | ProtocolError {
    const { name, configs, errorCode } = resource;
    const info = this.cluster.metadata.topic(name);
    if (errorCode !== 0) return errorOfResponse(resource, `Cannot describe the settings of topic "${name}"`);
    if (info === undefined) return new ProtocolError("LEADER_NOT_AVAILABLE", `Not all brokers know topic "${name}"`);
    const settings = new Map(configs.flatMap((each) => (each.value === undefined ? [] : [[each.name, each.value] as const])));
    translateForever(settings);
    if (!this.cluster.isOttla) translateTimestampLimit(settings);
    return {
      ...info,
      settings,
      explicit: configs.filter(({ source }) => source === pb.ConfigSource.SOURCE_TOPIC).map((each) => each.name),
      inheritsDefaultRetention: configs.some((each) => each.name === "retention.ms" && each.source === pb.ConfigSource.SOURCE_DEFAULT),
    };
  }
}

/** Kafka 4.2 and Redpanda have values for "never delete" that not every target accepts. This replaces them with equivalents. */
function translateForever(settings: Map<string, string>): void {
  if (Number(settings.get("delete.retention.ms")) < 0) settings.set("delete.retention.ms", String(Number.MAX_SAFE_INTEGER));
  if (/^(?:none)?$/.test(settings.get("cleanup.policy") ?? "delete"))
    settings.set("cleanup.policy", "delete").set("retention.ms", "-1").set("retention.bytes", "-1");
}

/**
 * Before Kafka 4, `message.timestamp.difference.max.ms` applies where the "before" or "after" limit is not set. On Ottla it only lowers
 * those limits, so its value is moved into them.
 */
function translateTimestampLimit(settings: Map<string, string>): void {
  const both = settings.get(TIMESTAMP_LIMITS.both);
  if (both === undefined) return;
  for (const name of [TIMESTAMP_LIMITS.before, TIMESTAMP_LIMITS.after])
    if (Number(settings.get(name) ?? Infinity) >= Number.MAX_SAFE_INTEGER) settings.set(name, both);
}

export function partitionsOf(topic: TopicInfo): PartitionRequest[] {
  return topic.partitions.map(({ partition }) => ({ topic, partition }));
}

/** The key of a partition. It is the same on both sides, because a mirror has the topic id of its source. */
export function keyOf({ topic, partition }: PartitionRequest): string {
  return `${topic.id}-${partition}`;
}

export function keyOfResponse({ topicId, partition }: pb.TopicPartition): string {
  return `${uuidFromBytes(topicId)}-${partition}`;
}

/** @throws ProtocolError if the partition's leader has not reported the offset */
export function offsetIn(offsets: Offsets, request: PartitionRequest): number {
  const offset = offsets.get(keyOf(request));
  if (typeof offset === "number") return offset;
  throw offset ?? new ProtocolError("UNKNOWN_TOPIC_OR_PARTITION", `${request.topic.name}-${request.partition} does not exist yet`);
}

/** How long compaction keeps a tombstone at least; Infinity if the topic is not compacted. */
export function tombstoneRetentionMs(topic: Topic): number {
  return isCompacted(topic) ? Number(topic.settings.get("delete.retention.ms") ?? 86_400_000) : Infinity;
}

export function isCompacted({ settings }: Topic): boolean {
  return settings.get("cleanup.policy")?.includes("compact") === true;
}
