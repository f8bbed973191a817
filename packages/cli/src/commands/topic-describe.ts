import type { Admin, LogDirDescription, LogDirPartition, Ottla, PartitionDescription } from "@ottla/client";
import { ProtocolError } from "@ottla/protocol";
import { troubleOf } from "@ottla/client/internal";
import { describeDamage, findDamagedPartitions, type ReplicaLog } from "../damage/damaged-partitions.ts";
import type { CommandContext } from "../invocation.ts";
import { outdatedReplicaCells, replicaCells, replicaColumns } from "../output/partition-columns.ts";
import { describeReassignment } from "../output/partition-trouble.ts";
import { showJson } from "../output/show.ts";
import { counted, formatBytes } from "../output/size.ts";
import { table } from "../output/table.ts";
import { describedTopics, listedOffsets } from "../described-topics.ts";

const LOG_DIRS_SILENCE_MS = 3_000;

type Settings = Awaited<ReturnType<Admin["describeConfigs"]>>[number]["configs"];

/** The log of a partition on its leader; the numbers are null if the leader does not respond. */
interface LeaderLog {
  readonly start: number | null;
  readonly end: number | null;
  readonly size: number | null;
  readonly damaged: LogDirPartition["damaged"];
}

export const describeColumns = `Columns:
  LEADER      the broker that clients write to and read from; none: the partition is offline
  EPOCH       the leader epoch: it increases with every election
  REPLICAS    the brokers that hold a copy, the preferred leader first
  IN SYNC     those that hold every acknowledged record, the leader included
  ELIGIBLE    replicas that are not in sync, but can lead without data loss if all in-sync replicas are lost
  START, END  the first offset that is kept, and the next one that a reader will see
  SIZE        bytes on the leader's disk`;

/** Prints the partitions of topics with leaders, offsets and sizes, and the settings that differ from the defaults. */
export async function describeTopics(
  ottla: Ottla,
  names: readonly string[],
  json: boolean,
  { terminal, signal }: CommandContext,
  isOutdated: () => boolean = () => false,
): Promise<void> {
  const admin = ottla.admin();
  const [topics, configs, directories] = await Promise.all([
    describedTopics(ottla, names, signal),
    settingsOf(admin, names, signal),
    logDirs(admin, signal),
  ]);
  for (const [at, name] of names.entries())
    if (configs[at] === null)
      terminal.error(`The settings of ${name} are left out: they need the permission DescribeConfigs on the topic\n`);
  if (directories === null) terminal.error("Sizes are left out: they need the permission Describe on the cluster\n");
  // Kafka's log directories have no offsets.
  const offsets = directories === null || (await ottla.protocol()) === "kafka" ? await listedOffsets(admin, topics, signal) : null;
  const damage = new Map(findDamagedPartitions(topics, directories ?? []).map((one) => [`${one.topic} ${one.partition}`, one.logs]));
  const described = topics.map((topic, at) => ({
    ...topic,
    partitions: topic.partitions.map((partition) => ({
      ...partition,
      ...leaderLog(directories ?? [], topic.name, partition),
      ...offsets?.(topic.name, partition.partition),
      damagedReplicas: (damage.get(`${topic.name} ${partition.partition}`) ?? []).flatMap(({ nodeId, damaged }) =>
        damaged.length > 0 ? { nodeId, damaged } : [],
      ),
    })),
    configs:
      configs[at]?.filter(({ source }) => source === "topic").map(({ name, value, withoutEffect }) => ({ name, value, withoutEffect })) ??
      null,
  }));
  if (json) return showJson(terminal, described);
  for (const topic of described) {
    await terminal.write(`${topic.name}  (id ${topic.id})\n`);
    for (const { name, value, withoutEffect } of topic.configs ?? [])
      await terminal.write(`  ${name}=${value}${withoutEffect ? "  (stored, without effect here)" : ""}\n`);
    await terminal.write(partitionTable(topic.partitions, { isOutdated: isOutdated() }));
    await terminal.write(`${recordTotal(topic.partitions)}\n`);
    if (topic.partitions.some(({ damagedReplicas }) => damagedReplicas.length > 0))
      await terminal.write("For the next step with the damaged records, run ottla cluster status\n");
  }
}

/** The settings of each topic; null where the user may not see them. */
async function settingsOf(admin: Admin, names: readonly string[], signal: AbortSignal): Promise<(Settings | null)[]> {
  try {
    const resources = names.map((topic) => ({ topic }));
    return (await admin.describeConfigs(resources, { signal })).map(({ configs }) => configs);
  } catch (error) {
    if (!(error instanceof ProtocolError && error.error === "TOPIC_AUTHORIZATION_FAILED")) throw error;
    // A call fails as a whole.
    return names.length === 1 ? [null] : (await Promise.all(names.map((name) => settingsOf(admin, [name], signal)))).flat();
  }
}

function leaderLog(directories: readonly LogDirDescription[], topic: string, { partition, leader }: PartitionDescription): LeaderLog {
  const found = directories
    .filter(({ nodeId }) => nodeId === leader)
    .map(({ partitions }) => partitions.find((one) => one.topic === topic && one.partition === partition))
    .find((one) => one !== undefined);
  if (!found) return { start: null, end: null, size: null, damaged: [] };
  return { start: found.logStartOffset, end: found.highWatermark, size: found.sizeBytes, damaged: found.damaged };
}

function partitionTable(
  partitions: readonly (PartitionDescription & LeaderLog & { damagedReplicas: readonly ReplicaLog[] })[],
  { isOutdated }: { isOutdated: boolean },
): string {
  return table(
    [
      { title: "PARTITION", align: "right" },
      ...replicaColumns,
      { title: "START", align: "right" },
      { title: "END", align: "right" },
      { title: "SIZE", align: "right" },
      { title: "" },
    ],
    partitions.map((one) => [
      one.partition,
      ...(isOutdated ? outdatedReplicaCells(one) : replicaCells(one)),
      one.start,
      one.end,
      one.size === null ? null : formatBytes(one.size),
      [isOutdated ? "" : (troubleOf(one) ?? ""), describeReassignment(one), describeDamage(one.damagedReplicas)]
        .filter((text) => text !== "")
        .join("; "),
    ]),
  );
}

/**
 * Formats an upper bound of a topic's records. It counts offsets, which transaction markers and compacted records have too. The text reports
 * partitions that are not counted because their leader did not respond.
 */
export function recordTotal(partitions: readonly { start: number | null; end: number | null }[]): string {
  const counts = partitions.flatMap(({ start, end }) => (start === null || end === null ? [] : end - start));
  const offsets = counts.reduce((sum, count) => sum + count, 0);
  const total = offsets === 0 ? "No records" : `At most ${counted(offsets, "record")}`;
  const unknown = partitions.length - counts.length;
  return unknown === 0
    ? total
    : `${total} in the partitions that are known: the leaders of ${unknown} of ${partitions.length} partitions do not answer`;
}

/**
 * The log directories of all brokers that answer in time. Others are left out, because a topic is often described while a broker is down.
 * @returns null if the user may not see them
 */
async function logDirs(admin: Admin, signal: AbortSignal): Promise<LogDirDescription[] | null> {
  const { nodes } = await admin.describeCluster({ signal });
  const answers = nodes
    .filter(({ broker, fenced }) => broker && !fenced)
    .map(async ({ nodeId }) => {
      try {
        return await admin.describeLogDirs({ nodes: [nodeId], signal, silenceMs: LOG_DIRS_SILENCE_MS });
      } catch (error) {
        signal.throwIfAborted();
        if (error instanceof ProtocolError && error.error === "CLUSTER_AUTHORIZATION_FAILED") return null;
        // The error of a failed request has the property `retriable`. Whatever its value, that broker is left out. Other errors are
        // unexpected.
        if (!(error instanceof Error && "retriable" in error)) throw error;
        return [];
      }
    });
  const all = await Promise.all(answers);
  return all.every((answer) => answer !== null) ? all.flat() : null;
}
