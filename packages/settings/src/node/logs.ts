import { flushPolicy } from "../flush-policy.ts";
import { InvalidValue } from "../setting.ts";
import { bool, double, int, list, long, oneOf } from "../setting-types.ts";

const minute = 60_000;
const hour = 60 * minute;
const KiB = 1024;
const MiB = 1024 * KiB;

/** The largest record batch that any topic may allow. */
export const maxBatchBytes = 64 * MiB;

const cleanupPolicies = ["delete", "compact"];

function checkCleanupPolicy(items: readonly string[]): void {
  if (!items.every((item) => cleanupPolicies.includes(item))) throw new InvalidValue("must be delete, compact, both, or empty");
}

/** The settings for new topics and for the logs of partitions. Each key is a setting's name in camel case: `logRollMs` is log.roll.ms.
 * - `except` is a value between `min` and `max` that is not allowed.
 * - `minMeans` is the special meaning of the value `min`, for the documentation.
 * - `coarser` lists other names under which the setting can be given in larger units. */
export const logSettings = {
  numPartitions: int({
    default: 1,
    min: 1,
    max: 10_000,
    doc: "The number of partitions of a new topic, if the request does not specify it.",
  }),
  defaultReplicationFactor: int({
    default: -1,
    min: -1,
    max: 32_767,
    except: 0,
    minMeans: "automatic: as many as there are nodes, at most 3",
    doc: "The replication factor of a new topic, if the request does not specify it.",
  }),
  minInsyncReplicas: int({
    default: -1,
    min: -1,
    except: 0,
    minMeans: "automatic: the majority of the replication factor",
    doc: "How many replicas must hold a record before it is acknowledged to a producer with acks=all. This value is read only when the cluster is created; later, change it for all nodes with `ottla config alter --node default`.",
  }),
  autoCreateTopicsEnable: bool({
    default: true,
    doc: "Whether a missing topic is created when a client requests it and allows auto-creation.",
  }),
  deleteTopicEnable: bool({
    default: true,
    doc: "Whether topics can be deleted. If false on the broker that gets the request or on the active controller, a deletion fails with TOPIC_DELETION_DISABLED. Give every node the same value.",
  }),
  messageMaxBytes: int({
    default: MiB + 12, // Kafka's default: 1 MiB plus a batch's offset and length fields
    min: 0,
    max: maxBatchBytes,
    doc: "The largest record batch, in bytes, after compression.",
  }),

  compressionType: oneOf(["producer", "uncompressed", "gzip", "snappy", "lz4", "zstd"], {
    default: "producer",
    doc: "How record batches are compressed on disk. producer: keep the producer's codec. Any other value: use that codec; the broker recompresses batches that arrive with a different one.",
  }),
  compressionGzipLevel: int({
    default: -1,
    min: -1,
    max: 9,
    except: 0,
    minMeans: "the codec's default",
    doc: "The level at which the broker compresses with gzip.",
  }),
  compressionZstdLevel: int({ default: 3, min: -131_072, max: 22, doc: "The level at which the broker compresses with zstd." }),

  replicaLagTimeMaxMs: long({
    default: 10_000,
    min: 100,
    max: 2_147_483_647,
    doc: "A follower leaves the in-sync set when it has not reached the end of its leader's log for this time, in milliseconds.",
  }),

  logSegmentBytes: int({ default: 1024 * MiB, min: KiB, doc: "The size at which a log begins its next segment file, in bytes." }),
  logRollMs: long({
    default: 168 * hour,
    min: 1,
    coarser: [{ name: "log.roll.hours", factor: hour }],
    doc: "The age of a segment file at which a log begins the next one even if it is not full, in milliseconds.",
  }),
  logRetentionMs: long({
    default: 168 * hour,
    min: -1,
    except: 0,
    minMeans: "for ever",
    coarser: [
      { name: "log.retention.minutes", factor: minute },
      { name: "log.retention.hours", factor: hour },
    ],
    doc: "Segments whose newest record is older than this are deleted, in milliseconds. For records without timestamps, the time of the last write to the segment is used. While nobody has set it for the topic, the cluster or the node, records that a share group has not finished are kept.",
  }),
  logRetentionBytes: long({
    default: -1,
    min: -1,
    minMeans: "no limit",
    doc: "The oldest segments of a partition are deleted while its log is larger than this, in bytes.",
  }),
  logLocalRetentionMs: long({
    default: -2,
    min: -2,
    minMeans: "as retention.ms",
    doc: "In a tiered topic, uploaded segments whose newest record is older than this are deleted from the brokers' disks, in milliseconds; -1 for never. Consumers then read them from the object store.",
  }),
  logLocalRetentionBytes: long({
    default: -2,
    min: -2,
    minMeans: "as retention.bytes",
    doc: "In a tiered topic, the oldest uploaded segments of a partition are deleted from the brokers' disks while a replica is larger than this, in bytes; -1 for no limit. Consumers then read them from the object store.",
  }),
  logCleanupPolicy: list({
    default: ["delete"],
    allowed: "delete, compact, compact,delete, or empty",
    check: checkCleanupPolicy,
    doc: "What happens to old records. delete: whole segments are deleted by age and size, as the retention settings say. compact: the last record of each key is kept. Empty: all records are kept.",
  }),
  logCleanerMinCleanableRatio: double({
    default: 0.5,
    min: 0,
    max: 1,
    doc: "The fraction of a log, from 0 to 1, that must have been written since its last compaction before it is compacted again. Expired tombstones count toward it. A low value saves space but costs more I/O.",
  }),
  logCleanerMinCompactionLagMs: long({
    default: 0,
    doc: "The minimum time that a record is kept before compaction may remove it, in milliseconds.",
  }),
  logCleanerMaxCompactionLagMs: long({
    default: 7 * 24 * hour,
    min: 1,
    doc: "The age in milliseconds at which records are compacted, even if little of the log is new or nothing more is written. It limits how long an overwritten or deleted value stays. Kafka has no limit by default.",
  }),
  logCleanerDeleteRetentionMs: long({
    default: 24 * hour,
    doc: "How long a compacted log keeps a tombstone, in milliseconds, so that readers learn of the deletion. A reader must get from the log's start to its end within this time. While this is not set, a tombstone also stays until the consumer groups that are in use have passed it.",
  }),
  logRetentionCheckIntervalMs: long({
    default: 5 * minute,
    min: 1,
    max: 2_147_483_647,
    doc: "Time between two checks for segments to delete, in milliseconds.",
  }),
  logFlushPolicy: flushPolicy({
    default: { kind: "commit" },
    doc: "When records are synced to the disk. commit: before they are acknowledged. interval:<ms>: at this interval; a power failure may lose what was acknowledged since the last sync. os: when the operating system decides to. This value is read only when the cluster is created; later, change it for all nodes with `ottla config alter --node default`.",
  }),
  logIndexIntervalBytes: int({ default: 4096, min: 0, doc: "Bytes of log between two entries of the offset index." }),
  logMessageTimestampType: oneOf(["CreateTime", "LogAppendTime"], {
    default: "CreateTime",
    doc: "Whether a record keeps its producer's timestamp or gets the time at which the broker appends it.",
  }),
  logMessageTimestampBeforeMaxMs: long({
    default: Number.MAX_SAFE_INTEGER,
    doc: "How far a record's own timestamp may be behind the broker's clock, in milliseconds.",
  }),
  logMessageTimestampAfterMaxMs: long({
    default: hour,
    doc: "How far a record's own timestamp may be ahead of the broker's clock, in milliseconds.",
  }),
  logMinFreeBytes: long({
    default: -1,
    min: -1,
    minMeans: "automatic: 2 % of the file system, at least 8 MiB and at most 256 MiB",
    doc: "When the file system of data.dir has fewer free bytes than this, writes are refused. Reads continue.",
  }),
  logCacheBytes: long({
    default: 12 * MiB,
    max: 4 * 1024 * MiB,
    doc: "Memory for the most recent batches of all partitions, in bytes; 0 for none. The default is lower on a node with less than 4 GiB of memory (node.memory.bytes).",
  }),
  logJournalBytes: int({
    default: 64 * MiB,
    max: 256 * MiB,
    doc: "The maximum size of the write journal, in bytes; 0 for none. With the flush policy commit, small writes to all partitions share one sync of the journal. A larger journal syncs segments less often, and its replay after a crash takes longer and needs up to three times its size in memory. The default is lower on a node with less than 4 GiB of memory (node.memory.bytes).",
  }),
  logOpenFilesMax: int({
    default: -1,
    min: -1,
    minMeans: "automatic: a quarter of the open file limit, at least 1,000 and at most 4,000",
    except: 0,
    max: 1_000_000,
    doc: "The maximum number of segment files that are kept open. It is capped at half of the process's open file limit (ulimit -n). Other files are opened when they are needed.",
  }),
} as const;
