import { type Admin, OptionError, type Ottla, ProtocolError } from "@ottla/client";
import type { Clock } from "@ottla/host";
import { ottlaCommand, type StreamState, streamTopic } from "@ottla/protocol";
import { type SentBackTopics, type Traits, traitsOf } from "@ottla/client/internal";
import type { Plan, Stage } from "../program/plan.ts";
import type { ChangelogPosition } from "../state/state.ts";
import { MissingTopicError } from "../errors.ts";
import { ChangelogEnds, checkNeverCreated } from "./lost-topics.ts";
import { ALLOW_FUTURE_TIMESTAMPS, createOwnTopics, type ExistingTopic, type OwnTopic } from "./own-topics.ts";
import { findSentBack } from "./sent-back.ts";
import { checkSettingsInForce } from "./settings-in-force.ts";

/**
 * The topics of a running stream-processing program. External topics are the inputs that the user provides. The program creates two kinds
 * itself: internal topics, which repartition records, and changelogs. The full name of such a topic begins with the program's id; the names
 * in {@link Plan} do not.
 */
export interface TopicLayout {
  /** The traits of the protocol with which the topics are reached. */
  readonly traits: Traits;
  /**
   * Whether the program keeps a copy of its offsets in a topic. One that has ever run on Kafka's protocol does so over gRPC too, because an
   * outdated copy would make it process records twice.
   */
  readonly savesOffsets: boolean;
  /** What the program's committed offsets say about its state; null if it has none. */
  readonly state: StreamState | null;
  /**
   * All topics that the program reads, by their full names, each with the stage (sub-topology) that reads it. `name` is the name without
   * the prefix.
   */
  readonly inputs: ReadonlyMap<
    string,
    { readonly stage: Stage; readonly name: string; readonly partitions: number; readonly isInternal: boolean; readonly isSentBack?: true }
  >;
  /** The topics of dead letters that were sent back to the program. Each is among the {@link inputs}, with the `name` of its original. */
  readonly sentBack: SentBackTopics;
  /** The topic ids of the external topics, by their names. */
  readonly externalTopicIds: ReadonlyMap<string, string>;
  fullName(topic: { readonly topic: string; readonly isInternal: boolean }): string;
  /** The topic ids of internal topics and changelogs, by their full names. */
  readonly ownTopicIds: ReadonlyMap<string, string>;
  /** The changelogs, by the names of their stores. */
  readonly changelogs: ReadonlyMap<string, Changelog>;
}

export interface Changelog {
  /** The full name of the topic. */
  readonly name: string;
  /** The topic id. */
  readonly id: string;
  readonly cluster?: string | undefined;
  /** How long compaction keeps tombstones (`delete.retention.ms`); null if the cluster does not tell. */
  readonly tombstoneRetentionMs: number | null;
  readonly ends?: ChangelogEnds | undefined;
  /** The leader epoch of a partition that this process writes to; -1 if it is not known. */
  leaderEpochOf(partition: number): number;
}

/** The position of a local store whose changes were committed to its changelog.
 * @param offset the offset after the last change, where the commit marker follows */
export function committedPosition(changelog: Changelog, partition: number, offset: number, writtenMs: number): ChangelogPosition {
  const leaderEpoch = changelog.leaderEpochOf(partition);
  return {
    changelog: changelog.id,
    cluster: changelog.cluster,
    offset,
    writtenMs,
    ...(leaderEpoch >= 0 && { history: { leaderEpoch, endOffset: offset + 1 } }),
  };
}

/** How long compaction is asked to keep the tombstones of a changelog. */
const TOMBSTONE_RETENTION_MS = 7 * 86_400_000;

/**
 * The records that a program writes keep the timestamps of its input. So internal topics and changelogs must accept any timestamp that the
 * input topic accepted, even one that is in the future by their leader's clock.
 */
const anyTimestamp = { "message.timestamp.type": "CreateTime", ...ALLOW_FUTURE_TIMESTAMPS };
/**
 * Internal topics have unlimited retention, whatever the cluster's defaults: their records may have old timestamps, and the program itself
 * deletes them once they are processed (see `RepartitionPurger`).
 */
const internalTopicConfigs = {
  "cleanup.policy": "delete",
  "retention.ms": "-1",
  "retention.bytes": "-1",
  ...anyTimestamp,
} as const;
const changelogConfigs = {
  "cleanup.policy": "compact",
  "delete.retention.ms": String(TOMBSTONE_RETENTION_MS),
  ...anyTimestamp,
} as const;

/** Checks the topics that a program reads, and creates its internal topics and changelogs.
 * @param id the id of the program
 * @throws OptionError if a topic is missing, or does not have the partitions or settings that the program needs */
export async function prepareTopics(
  ottla: Ottla,
  clock: Clock,
  { stages, topicNames, globalTables }: Plan,
  id: string,
): Promise<TopicLayout> {
  const admin = ottla.admin();
  const traits = traitsOf(await ottla.protocol());
  const isInternal = new Map([...topicNames].map(([topic, name]) => [name, topic.isInternal]));
  const external = new Set(stages.flatMap(({ sourceSteps }) => [...sourceSteps.keys()]).filter((name) => isInternal.get(name) !== true));
  const listed = new Set(await admin.listTopics());
  // The topics of global tables are only checked to exist.
  const missing = [...external, ...new Set(Array.from(globalTables, ({ topic }) => topic.name))].filter((name) => !listed.has(name));
  for (const name of missing) await checkMayDescribe(admin, name);
  if (missing.length > 0) throw new MissingTopicError(missing, traits);
  const described = await admin.describeTopics([...external]);
  const counts = new Map(described.map(({ name, partitions }) => [name, partitions.length]));
  const prefixed = (name: string): string => `${id}-${name}`;
  const inputs = new Map<string, { stage: Stage; name: string; partitions: number; isInternal: boolean; isSentBack?: true }>();
  const ownTopics = new Map<string, string>();
  const changelogs = new Map<string, Changelog>();
  for (const stage of stages) {
    // A stage that reads only internal topics begins with as many partitions as the program's largest input topic. It keeps that count if
    // the input grows, because its keys then stay with their state.
    const formerTopics = Array.from(stage.sourceSteps.keys(), prefixed).filter((name) => listed.has(name));
    const partitions = partitionsOf(stage, counts) ?? (await partitionCountOfFirst(admin, formerTopics)) ?? Math.max(...counts.values());
    const needed: OwnTopic[] = [];
    for (const name of stage.sourceSteps.keys()) {
      // Only external topics have a count.
      const count = counts.get(name);
      if (count !== undefined) {
        inputs.set(name, { stage, name, partitions: count, isInternal: false });
        continue;
      }
      inputs.set(prefixed(name), { stage, name, partitions, isInternal: true });
      needed.push({ name: prefixed(name), partitions, configs: internalTopicConfigs });
    }
    for (const { name } of stage.stores)
      needed.push({ name: streamTopic(prefixed(name), "changelog"), partitions, configs: changelogConfigs });
    if (traits.mayLackTopicIds)
      await checkNeverCreated(
        ottla,
        id,
        needed.map(({ name }) => name),
        listed,
      );
    const existing = await createOwnTopics(ottla, needed);
    checkPartitionCounts(existing, needed, id);
    for (const topic of existing) ownTopics.set(topic.name, topic.id);
    const inForce = traits.mayRestrictTopicSettings ? await checkSettingsInForce(admin, clock, needed) : null;
    for (const store of stage.stores) {
      const name = streamTopic(prefixed(store.name), "changelog");
      const leaderEpochOf = (partition: number): number => admin.knownLeaderEpoch({ topic: name, partition });
      const retention = inForce === null ? TOMBSTONE_RETENTION_MS : inForce.get(name)?.["delete.retention.ms"];
      // Redpanda reports -1 if it keeps tombstones forever.
      const tombstoneRetentionMs = retention === undefined ? null : Number(retention) < 0 ? Infinity : Number(retention);
      const topicId = ownTopics.get(name) ?? "";
      const ends = traits.mayLackTopicIds ? ChangelogEnds.of(name, topicId, id) : undefined;
      changelogs.set(store.name, { name, id: topicId, cluster: admin.knownClusterId, tombstoneRetentionMs, ends, leaderEpochOf });
    }
  }
  const sentBack = await findSentBack(ottla, id, [...inputs.keys()]);
  for (const { name, original, partitionCount: partitions } of sentBack.all) {
    const input = inputs.get(original);
    if (input !== undefined) inputs.set(name, { ...input, partitions, isSentBack: true });
  }
  const stores = stages.flatMap((stage) => stage.stores);
  return {
    traits,
    state: stores.length === 0 ? null : stores.every(({ meaning }) => meaning === "table") ? "tables" : "results",
    savesOffsets: !traits.canKeepOffsets || listed.has(streamTopic(id, "offsets")),
    inputs,
    sentBack,
    ownTopicIds: ownTopics,
    externalTopicIds: new Map(described.map((topic) => [topic.name, topic.id])),
    changelogs,
    fullName: ({ topic, isInternal }) => (isInternal ? prefixed(topic) : topic),
  };
}

/** The list of topics leaves out those that the user may not describe, whether they exist or not.
 * @throws ProtocolError that names the permission */
async function checkMayDescribe(admin: Admin, topic: string): Promise<void> {
  try {
    await admin.describeTopics([topic]);
  } catch (cause) {
    if (!(cause instanceof ProtocolError) || cause.error !== "TOPIC_AUTHORIZATION_FAILED") return;
    throw new ProtocolError(cause.error, `Cannot read "${topic}": the program's user needs the Read permission on this topic`, { cause });
  }
}

/** The partition count of a stage: the largest count among the external topics that it reads.
 * @param counts the partition count of each external topic
 * @returns null if the stage reads only internal topics
 * @throws OptionError if the stage has state and its topics have different partition counts */
function partitionsOf(stage: Stage, counts: ReadonlyMap<string, number>): number | null {
  const topics = [...stage.sourceSteps.keys()].flatMap((name) => {
    const partitions = counts.get(name);
    return partitions === undefined ? [] : [{ name, partitions }];
  });
  const [largest] = topics.toSorted((one, other) => other.partitions - one.partitions);
  if (largest === undefined) return null;
  const smaller = topics.find((topic) => topic.partitions < largest.partitions);
  if (smaller !== undefined && stage.stores.length > 0)
    throw new OptionError(
      "program",
      `Cannot process "${largest.name}" and "${smaller.name}" together: they have ${largest.partitions} and ${smaller.partitions} partitions, so equal keys would be in different partitions. Add partitions while the topic is empty (admin.createPartitions), or repartition one of them with keyBy`,
    );
  return largest.partitions;
}

/** @returns null without topics */
async function partitionCountOfFirst(admin: Admin, [name]: readonly string[]): Promise<number | null> {
  const [described] = name === undefined ? [] : await admin.describeTopics([name]);
  return described?.partitions.length ?? null;
}

/** @throws OptionError if an existing topic has another partition count */
function checkPartitionCounts(existing: readonly ExistingTopic[], topics: readonly OwnTopic[], id: string): void {
  for (const [at, { name, partitions }] of existing.entries()) {
    const wanted = topics[at]?.partitions;
    if (partitions === wanted) continue;
    throw new OptionError(
      "id",
      `Cannot use the topic "${name}" of this program: it has ${partitions} partitions, and the program's input now has ${wanted}. The existing results depend on the former partition count: to recompute them, give the program a new id, or run ${ottlaCommand("streams reset", [id])}`,
    );
  }
}
