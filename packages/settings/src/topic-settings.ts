import { flushPolicy } from "./flush-policy.ts";
import { bool, int, list, long, oneOf, string } from "./setting-types.ts";
import { nodeSettings, type NodeConfig } from "./node-settings.ts";
import { maxBatchBytes } from "./node/logs.ts";
import { InvalidValue, type Setting, type ValuesOf } from "./setting.ts";

const node = nodeSettings;

function throttledReplicas(doc: string): Setting<readonly string[]> {
  const allowed = "partition:broker pairs separated by commas, such as 0:1,1:2, or * for all";
  const check = (items: readonly string[]): void => {
    if (!(items.length === 1 && items[0] === "*") && items.some((item) => !/^\d+:\d+$/.test(item)))
      throw new InvalidValue(`must be ${allowed}`);
  };
  return list({ default: [], allowed, check, doc });
}

function schemaValidation(part: "key" | "value"): Setting<boolean> {
  const passes = part === "key" ? "Records without a key" : "Tombstones";
  return bool({
    default: false,
    doc: `Whether the broker rejects a record with INVALID_RECORD unless its ${part} names a schema of the subject <topic>-${part} in the cluster's own registry, by an id or guid at its start or in the header __${part}_schema_id. Soft-deleted versions count. ${passes} pass, and the contents are not checked.`,
  });
}

/**
 * The topic settings that have an effect; Kafka's other topic settings are only stored. A key gives the name of its setting: `retentionMs`
 * is retention.ms. Where a corresponding node setting exists, the default comes from it.
 */
export const topicSettingTable = {
  cleanupPolicy: node.logCleanupPolicy,
  minCleanableDirtyRatio: node.logCleanerMinCleanableRatio,
  minCompactionLagMs: node.logCleanerMinCompactionLagMs,
  maxCompactionLagMs: node.logCleanerMaxCompactionLagMs,
  deleteRetentionMs: node.logCleanerDeleteRetentionMs,
  retentionMs: long({
    default: node.logRetentionMs.default,
    min: -1,
    minMeans: "for ever",
    doc: "Segments whose newest record is older than this are deleted, in milliseconds. For records without timestamps, the time of the last write to the segment is used. While nobody has set it for the topic, the cluster or the node, records that a share group has not finished are kept.",
  }),
  retentionBytes: long({
    default: node.logRetentionBytes.default,
    min: -1,
    minMeans: "no limit",
    doc: "The oldest segments of a partition are deleted while its log is larger than this, in bytes.",
  }),
  retentionPausedUntilMs: long({
    default: -1,
    min: -1,
    minMeans: "no pause",
    doc: "Until this time, in milliseconds since 1970, retention.ms and retention.bytes delete nothing. `ottla restore` sets it. Not in Kafka.",
  }),
  delayedJobsUntilMs: long({
    default: -1,
    min: -1,
    minMeans: "no such jobs",
    doc: "The time, in milliseconds since 1970, by which all jobs are due that are delayed beyond the default retention. Brokers raise it. In a partition without a share group, the default retention deletes nothing until seven days after this time. Its source is always shown as the default, so that tools that manage topic configs leave it alone. Not in Kafka.",
  }),
  remoteStorageEnable: bool({
    default: false,
    doc: "Whether the topic is tiered: the brokers keep only what local.retention.ms and local.retention.bytes say, and read older records from the object store. Needs remote.storage.url. Not for compacted topics.",
  }),
  localRetentionMs: node.logLocalRetentionMs,
  localRetentionBytes: node.logLocalRetentionBytes,
  remoteLogDeleteOnDisable: bool({
    default: false,
    doc: "Whether remote.storage.enable may be turned off, which deletes the records that are only in the object store.",
  }),
  segmentBytes: int({
    default: node.logSegmentBytes.default,
    min: 1024,
    doc: "The size at which a log begins its next segment file, in bytes.",
  }),
  segmentMs: long({
    default: node.logRollMs.default,
    min: 1,
    doc: "The age of a segment file at which a log begins the next one even if it is not full, in milliseconds.",
  }),
  maxMessageBytes: int({
    default: node.messageMaxBytes.default,
    min: 0,
    max: maxBatchBytes,
    doc: "The largest record batch, in bytes, after compression.",
  }),
  compressionType: node.compressionType,
  compressionGzipLevel: node.compressionGzipLevel,
  compressionZstdLevel: node.compressionZstdLevel,
  compressionValidationEnable: bool({
    default: true,
    doc: "Whether the broker decompresses each produced batch to check its records, and rejects a corrupt one. Turning it off saves CPU time, but a faulty producer can then store batches that no consumer can read. Batches for a topic that is compacted or validates schema ids, and those that the broker recompresses, are always checked. Not in Kafka, which always checks.",
  }),
  confluentKeySchemaValidation: schemaValidation("key"),
  confluentValueSchemaValidation: schemaValidation("value"),
  messageTimestampType: oneOf(["CreateTime", "LogAppendTime"], {
    default: node.logMessageTimestampType.default,
    doc: "Whether a record keeps its producer's timestamp or gets the time at which the broker appends it.",
  }),
  messageTimestampBeforeMaxMs: long({
    default: node.logMessageTimestampBeforeMaxMs.default,
    doc: "How far a record's own timestamp may be behind the broker's clock, in milliseconds.",
  }),
  messageTimestampAfterMaxMs: long({
    default: node.logMessageTimestampAfterMaxMs.default,
    doc: "How far a record's own timestamp may be ahead of the broker's clock, in milliseconds.",
  }),
  minInsyncReplicas: int({
    default: node.minInsyncReplicas.default,
    min: -1,
    except: 0,
    minMeans: "automatic: the majority of the replication factor",
    doc: "How many replicas must hold a record before it is acknowledged to a producer with acks=all.",
  }),
  flushPolicy: flushPolicy({
    default: node.logFlushPolicy.default,
    doc: "When records are synced to the disk: commit, interval:<ms> or os, as log.flush.policy. Not in Kafka, whose flush.messages and flush.ms tighten the policy that a topic inherits.",
  }),
  indexIntervalBytes: int({
    default: node.logIndexIntervalBytes.default,
    min: 0,
    doc: "Bytes of log between two entries of the offset index.",
  }),
  uncleanLeaderElectionEnable: bool({
    default: false,
    doc: "Whether a live replica that is not in sync becomes the leader when no replica with every acknowledged record has been available for 10 seconds. Records may be lost; the election is reported as a cluster event. A transaction whose outcome is lost is then aborted, instead of waiting for an operator.",
  }),
  errorsDeadletterqueueGroupEnable: bool({
    default: false,
    doc: "Whether share groups may use this topic as their dead-letter topic.",
  }),
  mirrorSource: string({
    default: "",
    allowEmpty: true,
    doc: "Marks a mirror, as TOPIC_ID@CLUSTER_ID of its source. It can be set only when the topic is created, which then gets that id. A mirror rejects producers with a retriable error, and has no retention of its own. `ottla mirror` manages all mirror.* settings. Not in Kafka.",
  }),
  mirrorSyncedMs: long({
    default: -1,
    min: -1,
    minMeans: "the topic was never a mirror",
    doc: "When the mirror was created, or a later time up to which it has all records of its source, in milliseconds since 1970.",
  }),
  mirrorFirstEpoch: int({
    default: -1,
    min: -1,
    minMeans: "the topic was never a mirror",
    doc: "The leader epoch with which the controllers have created the mirror. It tells the topic from an earlier one with the same id.",
  }),
  mirrorError: string({ default: "", allowEmpty: true, doc: "Why the mirror has stopped for good." }),
  mirrorEndOffsets: string({
    default: "",
    allowEmpty: true,
    doc: "Where the partitions of a former mirror ended when it became writable, separated by commas. `ottla mirror back` continues from there. Until then, after `first-copy:`, where the source ended when the mirror was created.",
  }),
  mirrorDefaultRetentionMs: long({
    default: -1,
    min: -1,
    minMeans: "none",
    doc: "The retention.ms that a mirror has copied from a source in which nobody had set it. While retention.ms has this value, it keeps the unfinished records of share groups, as the default does.",
  }),
  leaderReplicationThrottledReplicas: throttledReplicas(
    "Pairs of a partition and a broker. While the broker leads the partition, its leader.replication.throttled.rate limits what it sends to replicas that are not in sync.",
  ),
  followerReplicationThrottledReplicas: throttledReplicas(
    "Pairs of a partition and a broker. While the broker's replica is not in sync, its follower.replication.throttled.rate limits how fast the replica fetches.",
  ),
} as const;

/** The effective settings of a topic. Durations are in milliseconds, sizes in bytes. */
export interface TopicSettings extends ValuesOf<typeof topicSettingTable> {
  /** Whether nobody has set retention.ms for the topic, the cluster or the node. It then spares what share groups have not finished. */
  readonly hasDefaultRetention: boolean;
  /** Whether nobody has set delete.retention.ms. Compaction then keeps the tombstones that a consumer group has yet to read. */
  readonly hasDefaultDeleteRetention: boolean;
}

export type TopicKey = keyof typeof topicSettingTable;

/**
 * The settings of a topic that overrides none. They come from the node's configuration, or are the default where the node has no such
 * setting.
 */
export function inheritedSettings(config: NodeConfig): TopicSettings {
  return {
    cleanupPolicy: config.logCleanupPolicy,
    minCleanableDirtyRatio: config.logCleanerMinCleanableRatio,
    minCompactionLagMs: config.logCleanerMinCompactionLagMs,
    maxCompactionLagMs: config.logCleanerMaxCompactionLagMs,
    deleteRetentionMs: config.logCleanerDeleteRetentionMs,
    retentionMs: config.logRetentionMs,
    hasDefaultRetention: config.hasDefaultRetention,
    hasDefaultDeleteRetention: config.hasDefaultDeleteRetention,
    retentionBytes: config.logRetentionBytes,
    retentionPausedUntilMs: topicSettingTable.retentionPausedUntilMs.default,
    delayedJobsUntilMs: topicSettingTable.delayedJobsUntilMs.default,
    remoteStorageEnable: topicSettingTable.remoteStorageEnable.default,
    localRetentionMs: config.logLocalRetentionMs,
    localRetentionBytes: config.logLocalRetentionBytes,
    remoteLogDeleteOnDisable: topicSettingTable.remoteLogDeleteOnDisable.default,
    segmentBytes: config.logSegmentBytes,
    segmentMs: config.logRollMs,
    maxMessageBytes: config.messageMaxBytes,
    compressionType: config.compressionType,
    compressionGzipLevel: config.compressionGzipLevel,
    compressionZstdLevel: config.compressionZstdLevel,
    compressionValidationEnable: topicSettingTable.compressionValidationEnable.default,
    confluentKeySchemaValidation: topicSettingTable.confluentKeySchemaValidation.default,
    confluentValueSchemaValidation: topicSettingTable.confluentValueSchemaValidation.default,
    messageTimestampType: config.logMessageTimestampType,
    messageTimestampBeforeMaxMs: config.logMessageTimestampBeforeMaxMs,
    messageTimestampAfterMaxMs: config.logMessageTimestampAfterMaxMs,
    minInsyncReplicas: config.minInsyncReplicas,
    flushPolicy: config.logFlushPolicy,
    indexIntervalBytes: config.logIndexIntervalBytes,
    uncleanLeaderElectionEnable: topicSettingTable.uncleanLeaderElectionEnable.default,
    errorsDeadletterqueueGroupEnable: topicSettingTable.errorsDeadletterqueueGroupEnable.default,
    mirrorSource: topicSettingTable.mirrorSource.default,
    mirrorSyncedMs: topicSettingTable.mirrorSyncedMs.default,
    mirrorFirstEpoch: topicSettingTable.mirrorFirstEpoch.default,
    mirrorError: topicSettingTable.mirrorError.default,
    mirrorEndOffsets: topicSettingTable.mirrorEndOffsets.default,
    mirrorDefaultRetentionMs: topicSettingTable.mirrorDefaultRetentionMs.default,
    leaderReplicationThrottledReplicas: topicSettingTable.leaderReplicationThrottledReplicas.default,
    followerReplicationThrottledReplicas: topicSettingTable.followerReplicationThrottledReplicas.default,
  };
}

/** How long a restore pauses a topic's retention. A topic that keeps little may outgrow its disk within a day. */
export function restorePauseMs({ retentionMs, retentionBytes }: Pick<TopicSettings, "retentionMs" | "retentionBytes">): number {
  const [hourMs, dayMs] = [3_600_000, 86_400_000];
  return retentionBytes < 0 && retentionMs >= dayMs ? dayMs : hourMs;
}
