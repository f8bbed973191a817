// Collects what the brokers know about the files of one topic. If a broker does not provide its information, we put the reason into
// `unknown` instead of throwing an error, because the user must still be able to delete records.
import type { Ottla, TopicDescription } from "@ottla/client";
import { describeSegments } from "@ottla/client/internal";
import { type pb, ProtocolError } from "@ottla/protocol";
import { listedOffsets } from "../described-topics.ts";
import { minFreeBytesOf } from "./min-free-bytes.ts";

const BROKER_SILENCE_MS = 3_000;

export interface BrokerDisk {
  readonly nodeId: number;
  readonly freeBytes: number;
  /** The broker refuses writes below this free space. Null if the user may not see the setting. */
  readonly minFreeBytes: number | null;
}

export interface StoredReplica {
  readonly nodeId: number;
  /** Oldest first. */
  readonly segments: readonly pb.LogSegment[];
  /** The offset from which share groups keep the partition beyond the default retention. Only the leader knows it. */
  readonly heldFrom?: number | undefined;
}

export interface StoredPartition {
  readonly partition: number;
  readonly leader: number;
  /** The log start offset and the high watermark; null if the leader does not answer. */
  readonly offsets: { readonly start: number; readonly end: number } | null;
  /** Only the replicas whose brokers have listed their segments. */
  readonly replicas: readonly StoredReplica[];
}

export interface TopicStorage {
  readonly topic: string;
  readonly partitions: readonly StoredPartition[];
  /** The disks of the brokers that have listed their segments. */
  readonly disks: readonly BrokerDisk[];
  /** Why the segments of some or all replicas are unknown; empty if all are known. */
  readonly unknown: readonly string[];
}

/** The effective settings of a topic, by name. */
export type TopicSettings = ReadonlyMap<string, string | null>;

type BrokerReport = { readonly unknown: string } | { readonly disk: BrokerDisk; readonly segments: Map<number, pb.PartitionSegments> };

/** @param topic only the partitions that this description lists are included in the result */
export async function fetchTopicStorage(ottla: Ottla, topic: TopicDescription, signal: AbortSignal): Promise<TopicStorage> {
  const [offsetsOf, reports] = await Promise.all([listedOffsets(ottla.admin(), [topic], signal), brokerReports(ottla, topic, signal)]);
  const known = reports.filter((report) => "disk" in report);
  return {
    topic: topic.name,
    partitions: topic.partitions.map(({ partition, leader }) => {
      const { start, end } = offsetsOf(topic.name, partition);
      const replicas = known.flatMap(({ disk: { nodeId }, segments }) => {
        const held = segments.get(partition);
        return held === undefined ? [] : { nodeId, segments: held.segments, heldFrom: held.heldFrom };
      });
      return { partition, leader, offsets: start === null || end === null ? null : { start, end }, replicas };
    }),
    disks: known.map(({ disk }) => disk),
    unknown: [...new Set(reports.flatMap((report) => ("unknown" in report ? report.unknown : [])))],
  };
}

/** @returns null if the cluster does not show the settings to this user */
export async function fetchTopicSettings(ottla: Ottla, topic: string, signal: AbortSignal): Promise<TopicSettings | null> {
  const { isDenied } = await import("@ottla/client/internal");
  if (await isDenied(ottla.context.cluster, { operation: "describeConfigs", topic }, signal)) return null;
  try {
    const [described] = await ottla.admin().describeConfigs([{ topic }], { signal, silenceMs: BROKER_SILENCE_MS });
    return new Map(described?.configs.map(({ name, value }) => [name, value]));
  } catch (error) {
    if (error instanceof ProtocolError) return null;
    throw error;
  }
}

export function hasCleanupPolicy(settings: TopicSettings, policy: "compact" | "delete"): boolean {
  return settings.get("cleanup.policy")?.includes(policy) === true;
}

export function isMirror(settings: TopicSettings): boolean {
  return (settings.get("mirror.source") ?? "") !== "";
}

export function isTiered(settings: TopicSettings): boolean {
  return settings.get("remote.storage.enable") === "true";
}

async function brokerReports(ottla: Ottla, { name, partitions }: TopicDescription, signal: AbortSignal): Promise<BrokerReport[]> {
  if ((await ottla.protocol()) === "kafka")
    return [{ unknown: "the Kafka protocol does not describe segments (Ottla does on its gRPC listener, port 9093 by default)" }];
  const { isDenied } = await import("@ottla/client/internal");
  const [hidesSegments, hidesSettings] = await Promise.all([
    isDenied(ottla.context.cluster, { operation: "describe" }, signal),
    isDenied(ottla.context.cluster, { operation: "describeConfigs" }, signal),
  ]);
  if (hidesSegments) return [{ unknown: "this user lacks the permission Describe on the cluster" }];
  const nodeIds = [...new Set(partitions.flatMap(({ replicas }) => replicas))].toSorted((a, b) => a - b);
  return await Promise.all(nodeIds.map((nodeId) => reportOf(ottla, name, nodeId, { hidesSettings, signal })));
}

async function reportOf(
  ottla: Ottla,
  topic: string,
  nodeId: number,
  { hidesSettings, signal }: { readonly hidesSettings: boolean; readonly signal: AbortSignal },
): Promise<BrokerReport> {
  const options = { signal, silenceMs: BROKER_SILENCE_MS };
  try {
    const listed = await describeSegments(ottla.context.cluster, topic, nodeId, options);
    if (listed === null) return { unknown: `broker ${nodeId} has too many segments to list them` };
    const { freeBytes, totalBytes, partitions } = listed;
    return {
      disk: {
        nodeId,
        freeBytes,
        minFreeBytes: hidesSettings ? null : await minFreeBytesOf(ottla.admin(), { nodeId, totalBytes }, options),
      },
      segments: new Map(partitions.map((each) => [each.partition, each])),
    };
  } catch (error) {
    if (!(error instanceof ProtocolError)) throw error;
    return { unknown: `broker ${nodeId} does not answer` };
  }
}
