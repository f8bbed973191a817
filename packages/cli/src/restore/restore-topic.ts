import { type Admin, type Ottla, ProduceError, type Producer, ProtocolError } from "@ottla/client";
import { forEachConcurrently, getOrCreate, messageOf, nodeHost } from "@ottla/host";
import { DELAYED_JOBS_UNTIL, type pb } from "@ottla/protocol";
import {
  BackupError,
  blobReader,
  committedBatches,
  cutOf,
  findTopic,
  type MissingOffsets,
  outcomesAt,
  type PointName,
  type PointTopic,
  readPoint,
  Salvage,
  topicsOf,
} from "@ottla/remote";
import type { CommandContext } from "../invocation.ts";
import { ProgressLine } from "../output/progress.ts";
import { counted, isoTime } from "../output/size.ts";
import { type Checkpoint, Checkpoints, type Origin } from "./checkpoints.ts";
import { copyPartition, ForeignRecordsError } from "./copy-partition.ts";
import { type Chunk, recordChunks } from "./record-chunks.ts";
import type { BackupSource } from "../backup/source.ts";
import { type ChangedConfig, isOn, PAUSED_UNTIL, retentionPause, topicConfigs } from "./topic-configs.ts";

/** Each may hold a decompressed batch of 64 MiB. */
const CONCURRENT_PARTITIONS = 4;
const TIERED = { "remote.storage.enable": "true", "cleanup.policy": "delete" };

export interface TopicRestore {
  readonly ottla: Ottla;
  readonly source: BackupSource;
  /** The name in the backup, and the new one. */
  readonly topic: string;
  readonly as: string;
  /** Whether the user has chosen a point. Otherwise an unfinished restore continues with its point, even if there are newer ones. */
  readonly hasUntil: boolean;
  /** Whether records whose objects are lost are left out. */
  readonly acceptLoss: boolean;
  readonly context: CommandContext;
}

export interface RestoredTopic {
  readonly topic: string;
  readonly as: string;
  readonly point: PointName;
  readonly resumed: boolean;
  readonly partitions: number;
  readonly replicationFactor: number;
  readonly records: number;
  readonly changedConfigs: readonly ChangedConfig[];
  /** The last restore point of an earlier topic with the same name, if one was found. */
  readonly earlierTopicMs: number | null;
  /** By the offsets of the backup. */
  readonly missing: readonly MissingOffsets[];
}

/** Copies the committed records of a topic from a restore point into a new topic, or continues an unfinished copy. */
export async function restoreTopic(restore: TopicRestore): Promise<RestoredTopic> {
  const { ottla, source, as, context } = restore;
  const { signal } = context;
  const admin = ottla.admin();
  const checkpoints = new Checkpoints(admin, as);
  const exists = (await admin.listTopics({ signal })).includes(as);
  const unfinished = exists ? await checkpoints.load(signal) : null;
  // Any other topic may have the only copy of records that are newer than the backup.
  const otherFix = unfinished === null ? "" : `, or first run ottla topic delete ${as}`;
  const refuse = (why: string): Error =>
    new BackupError("UNUSABLE_TARGET", `Cannot restore "${restore.topic}" as "${as}": ${why}; choose another name with --as${otherFix}`);
  if (exists && unfinished === null) throw refuse("that topic exists");

  const { name, earlierTopicMs } = await choose(restore, unfinished?.origin, refuse);
  const stored = await readPoint(source.store, source.codecs, name, signal);
  const salvage = restore.acceptLoss ? new Salvage(source.store, nodeHost(), signal) : null;
  const { point, missing } = (await salvage?.point(stored, (each) => each === restore.topic)) ?? { point: stored, missing: [] };
  const topic = topicsOf(point).find((each) => each.name === restore.topic);
  if (topic === undefined || (unfinished !== null && unfinished.origin.clusterId !== point.clusterId))
    throw refuse("that topic is an unfinished restore from another backup");
  const origin: Origin = { clusterId: point.clusterId, topic: topic.name, point: name };

  const brokers = (await admin.describeCluster({ signal })).nodes.filter(({ broker, fenced, draining }) => broker && !fenced && !draining);
  const [existing] = exists ? await admin.describeTopics([as], { signal }) : [];
  const replicationFactor =
    existing?.partitions[0]?.replicas.length ?? Math.min(brokers.length, topic.partitions[0]?.replicationFactor ?? 1);
  const accepts = (wanted: Record<string, string>): Promise<boolean> => acceptsConfigs(admin, as, exists, wanted, signal);
  const canTier = isOn(topic.configs, "remote.storage.enable") && (await accepts(TIERED));
  const keepsRetention = as === topic.name && (await accepts({ [PAUSED_UNTIL]: "-1" }));
  const configs = topicConfigs(topic.configs, { name: as, replicationFactor, canTier, keepsRetention });
  if (!exists) {
    // Without the signal: a topic that has no checkpoint cannot be resumed.
    await admin.createTopic({ name: as, partitions: topic.partitions.length, replicationFactor, configs: configs.whileCopying });
    await checkpoints.save(origin, { partition: 0, records: 0, sourceOffset: 0 });
  }

  let copied: Copied;
  try {
    const copy = { ...restore, source: { ...source, store: salvage?.store ?? source.store } };
    copied = await copyTopic(copy, point, topic, unfinished?.checkpoints ?? [], (checkpoint) => checkpoints.save(origin, checkpoint));
  } catch (error) {
    if (error instanceof ForeignRecordsError) {
      await checkpoints.remove();
      // The advice to delete the topic would cost the only copy of the other records.
      throw new BackupError(
        "UNUSABLE_TARGET",
        `Cannot restore "${restore.topic}" as "${as}": something else has written to ${error.message}. The topic ${as} keeps what was written, may lack records of the backup, and does not have its final settings. Restore again with --as and a name that no producer uses`,
      );
    }
    const isTooLarge = error instanceof Error && error.cause instanceof ProduceError && error.cause.error === "MESSAGE_TOO_LARGE";
    const advice = isTooLarge
      ? "--topic cannot copy a record that large, so restore the whole cluster with --data-dir"
      : "run the same command again to continue";
    context.terminal.error(`The topic ${as} is incomplete; ${advice}\n`);
    throw error;
  }
  const pause = keepsRetention ? retentionPause(topic.configs, nodeHost().clock.wallMs()) : null;
  const set = { ...configs.afterwards, ...(pause && { [pause.name]: pause.value }) };
  // The backup of an older release does not say until when the topic's delayed jobs are due.
  if (keepsRetention && copied.dueMs > Math.max(name.timeMs, Number(topic.configs.get(DELAYED_JOBS_UNTIL) ?? -1)))
    set[DELAYED_JOBS_UNTIL] = String(copied.dueMs);
  await admin.alterConfigs([{ resource: { topic: as }, set }]);
  await checkpoints.remove();
  const partitions = topic.partitions.length;
  return {
    topic: topic.name,
    as,
    point: name,
    resumed: exists,
    partitions,
    replicationFactor,
    records: copied.records,
    changedConfigs: pause === null ? configs.changed : [pause, ...configs.changed],
    earlierTopicMs,
    missing,
  };
}

async function choose(
  { source, topic, hasUntil, context: { terminal, signal } }: TopicRestore,
  unfinished: Origin | undefined,
  refuse: (why: string) => Error,
): Promise<{ name: PointName; earlierTopicMs: number | null }> {
  const { store, codecs } = source;
  const { all: points, newest } = await source.points();
  const refuseUnfinished = (origin: Origin, more = ""): Error =>
    refuse(`that topic is an unfinished restore of "${origin.topic}" from the restore point ${isoTime(origin.point.timeMs)}${more}`);
  if (unfinished !== undefined && unfinished.topic !== topic) throw refuseUnfinished(unfinished);
  if (unfinished !== undefined && !hasUntil) {
    if (!points.some((point) => isSamePoint(point, unfinished.point))) throw refuseUnfinished(unfinished, `, which is not in ${store.url}`);
    return { name: unfinished.point, earlierTopicMs: null };
  }
  const onLongSearch = (): void => terminal.error(`Searching ${counted(points.length, "restore point")} for the topic\n`);
  const found = await findTopic({ store, codecs, points, name: topic, onLongSearch }, signal);
  if (found === undefined)
    throw new BackupError(
      "NO_RESTORE_POINT",
      `No restore point up to ${isoTime(newest.timeMs)} in ${store.url} has a topic "${topic}"; see ottla backup list --topics`,
    );
  if (unfinished !== undefined && !isSamePoint(found.point, unfinished.point)) throw refuseUnfinished(unfinished);
  return { name: found.point, earlierTopicMs: found.namesake?.timeMs ?? null };
}

function isSamePoint(one: PointName, other: PointName): boolean {
  return one.barrier === other.barrier && one.timeMs === other.timeMs;
}

async function acceptsConfigs(
  admin: Admin,
  name: string,
  exists: boolean,
  configs: Record<string, string>,
  signal: AbortSignal,
): Promise<boolean> {
  try {
    if (exists) await admin.alterConfigs([{ resource: { topic: name }, set: configs }], { validateOnly: true, signal });
    else await admin.createTopic({ name, partitions: 1, replicationFactor: 1, configs }, { validateOnly: true, signal });
    return true;
  } catch (error) {
    if (error instanceof ProtocolError && error.error === "INVALID_CONFIG") return false;
    throw error;
  }
}

interface Copied {
  /** The number of records in the new topic. */
  readonly records: number;
  /** When the last delayed job that this run has copied is due; 0 if there is none. */
  readonly dueMs: number;
}

async function copyTopic(
  { ottla, source: { store, codecs }, as, context }: TopicRestore,
  point: pb.RestorePoint,
  topic: PointTopic,
  checkpoints: readonly Checkpoint[],
  save: (checkpoint: Checkpoint) => Promise<void>,
): Promise<Copied> {
  const stop = new AbortController();
  const signal = AbortSignal.any([context.signal, stop.signal]);
  const read = blobReader(store, signal);
  const isCommitted = outcomesAt(point);
  const queries = topic.partitions.map(({ partition }) => ({ topic: as, partition, at: "latest" as const }));
  const listEnds = async (): Promise<Map<number, number>> =>
    new Map((await ottla.admin().listOffsets(queries, { signal })).map(({ partition, offset }) => [partition, offset]));
  const ends = await listEnds();
  const saved = new Map(checkpoints.map((checkpoint) => [checkpoint.partition, checkpoint]));
  const partitions = topic.partitions.map(({ partition, stored }) => {
    if (stored === undefined)
      throw new BackupError(
        "DAMAGED_BACKUP",
        `Cannot restore ${topic.name}-${partition}: the restore point does not say where this partition ends`,
      );
    const checkpoint = saved.get(partition) ?? { partition, records: 0, sourceOffset: 0 };
    return { partition, stored, checkpoint, from: Math.max(cutOf(stored).startOffset, checkpoint.sourceOffset) };
  });
  const offsets = partitions.reduce((sum, { stored, from }) => sum + cutOf(stored).endOffset - from, 0);
  using progress = new ProgressLine(context.terminal, `Restoring ${topic.name}`, offsets, "offsets");
  const producers = new Map<Chunk["codec"], Producer>();
  const producerFor = (compression: Chunk["codec"]): Producer => {
    return getOrCreate(producers, compression, () => ottla.producer({ compression, lingerMs: 0 }));
  };

  const counts = new Map<number, number>();
  let dueMs = 0;
  try {
    await forEachConcurrently(partitions, CONCURRENT_PARTITIONS, async ({ partition, stored, checkpoint, from }) => {
      let next = from;
      const chunks = recordChunks(committedBatches(read, stored, isCommitted, from), { partition, from, codecs });
      const onCopied = ({ sourceOffset }: { sourceOffset: number }, chunk: Chunk): void => {
        dueMs = Math.max(dueMs, chunk.dueMs);
        progress.add(sourceOffset + 1 - next, chunk.bytes);
        next = sourceOffset + 1;
      };
      const endOffset = ends.get(partition) ?? 0;
      try {
        const copied = await copyPartition({ ottla, topic: as, checkpoint, endOffset, chunks, producerFor, save, onCopied }, signal);
        counts.set(partition, copied);
      } catch (error) {
        // The other partitions end with this reason.
        stop.abort(
          error instanceof ForeignRecordsError
            ? new ForeignRecordsError(`${as}-${partition}: ${error.message}`)
            : new BackupError("PARTITION_FAILED", `Cannot restore ${topic.name}-${partition} from offset ${next} on: ${messageOf(error)}`, {
                cause: error,
              }),
        );
        throw signal.reason;
      }
    });
  } finally {
    await Promise.all(Array.from(producers.values(), (producer) => producer.close()));
  }
  // A partition's copy notices only the writes that come before its own last one.
  let records = 0;
  for (const [partition, endOffset] of await listEnds()) {
    const copied = counts.get(partition) ?? 0;
    if (endOffset > copied)
      throw new ForeignRecordsError(`${as}-${partition}: it ends at offset ${endOffset}, and the backup has only ${copied} records`);
    records += copied;
  }
  return { records, dueMs };
}
