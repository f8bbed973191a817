import { bool, int, long, string } from "../setting-types.ts";

const minute = 60_000;
const hour = 60 * minute;

/** The range of a limit whose default `groupLimits` derives from the node's memory. */
function followsMemory(full: string): { default: number; min: number; except: number; minMeans: string } {
  return { default: -1, min: -1, except: 0, minMeans: `automatic: ${full}, and less with under 4 GiB of memory` };
}

/** The settings for groups, their committed offsets, transactions, and idempotent producers. */
export const groupSettings = {
  groupMinSessionTimeoutMs: int({ default: 6_000, min: 1, doc: "The shortest session timeout that a member of a group may request." }),
  groupMaxSessionTimeoutMs: int({
    default: 30 * minute,
    min: 1,
    doc: "The longest session timeout that a member of a group may request.",
  }),
  groupInitialRebalanceDelayMs: int({
    default: 3_000,
    min: 0,
    doc: "The maximum time that a new group waits for more members, in milliseconds. Its first rebalance begins earlier if nobody has joined for a tenth of a second.",
  }),
  groupMaxSize: int({ default: 2_147_483_647, min: 1, doc: "The maximum number of members of a group." }),
  groupMaxCount: int({
    ...followsMemory("100,000"),
    doc: "The maximum number of consumer groups in the cluster, including empty groups that have offsets. Near the limit, the groups that have been unused longest are removed, if offsets.retention.minutes has passed. Otherwise consumers can neither join a new group nor commit for one at the limit.",
  }),
  groupConsumerSessionTimeoutMs: int({
    default: 45_000,
    min: 1,
    doc: "A consumer that uses server-side assignment (KIP-848) is removed from its group after this time without a heartbeat, in milliseconds.",
  }),
  groupConsumerHeartbeatIntervalMs: int({
    default: 5_000,
    min: 1,
    doc: "Time between two heartbeats of a consumer that uses server-side assignment (KIP-848), in milliseconds.",
  }),
  groupConsumerMaxSize: int({
    default: 2_147_483_647,
    min: 1,
    doc: "The maximum number of members of a group that uses server-side assignment (KIP-848).",
  }),
  groupShareSessionTimeoutMs: int({
    default: 45_000,
    min: 1,
    doc: "A member is removed from a share group after this time without a heartbeat, in milliseconds.",
  }),
  groupShareHeartbeatIntervalMs: int({
    default: 5_000,
    min: 1,
    doc: "Time between two heartbeats of a share group's member, in milliseconds.",
  }),
  groupShareMaxShareSessions: int({
    default: 2_000,
    min: 1,
    doc: "The maximum number of share sessions on one broker. A share group member that uses a Kafka client has one on each broker that it fetches from.",
  }),
  groupShareMaxSize: int({ default: 2_147_483_647, min: 1, doc: "The maximum number of members of a share group." }),
  groupShareMaxCount: int({
    ...followsMemory("10,000"),
    doc: "The maximum number of share groups in the cluster. A share group stays until it is deleted. The progress of all share groups may have 20 times this many entries.",
  }),
  groupShareMaxUnfinishedRecords: int({
    ...followsMemory("1,000,000"),
    doc: "The maximum number of records that all share groups have read on one broker and not finished, such as delayed jobs. At the limit, partitions with many such records deliver no later ones.",
  }),
  groupShareRecordLockDurationMs: int({
    default: 30_000,
    min: 1_000,
    max: 3_600_000,
    doc: "How long a member of a share group holds the lock of a record, in milliseconds. After that the record may be delivered again.",
  }),
  groupShareDeliveryCountLimit: int({
    default: 5,
    min: 2,
    doc: "The maximum number of times that a share group delivers a record. A record that is still not accepted after that is skipped, or moved to the group's dead-letter topic.",
  }),
  groupSharePartitionMaxRecordLocks: int({
    default: 2_000,
    min: 100,
    doc: "The maximum number of records per partition that one share group can have locked at a time.",
  }),
  errorsDeadletterqueueTopicNamePrefix: string({
    default: "dlq.",
    allowEmpty: true,
    doc: "The prefix that the name of a share group's dead-letter topic must have. If empty, any name is allowed.",
  }),
  errorsDeadletterqueueAutoCreateTopicsEnable: bool({
    default: false,
    doc: "Whether the dead-letter topic of a share group is created automatically if it does not exist when a record is written to it.",
  }),
  groupLagSampleIntervalMs: int({
    default: 30_000,
    min: 0,
    doc: "How often the lag of groups is sampled for the console's chart, in milliseconds. The latest 120 samples are kept in memory. 0 takes no samples.",
  }),
  offsetsRetentionMinutes: int({
    default: 7 * 24 * 60,
    min: 1,
    doc: "The least time for which a committed offset is kept, in minutes. It counts from the commit, or from when the group lost its last member if that was later. Unlike Kafka, Ottla keeps the offset after that, until it is near offsets.max.count or group.max.count.",
  }),
  offsetsRetentionCheckIntervalMs: long({
    default: 10 * minute,
    min: 1,
    max: 2_147_483_647,
    doc: "Time between two checks for groups without members and offsets, and for expired transactional ids, in milliseconds.",
  }),
  offsetsMaxCount: int({
    default: 1_000_000,
    min: 1,
    doc: "The maximum number of committed offsets of all groups together. Near it, the offsets that have been unused longest are removed, if offsets.retention.minutes has passed. The controllers hold them in memory, so the default is lower with under 4 GiB of memory.",
  }),
  offsetMetadataMaxBytes: int({
    default: 4096,
    min: 0,
    max: 1_000_000,
    doc: "The longest metadata text of a committed offset, in bytes.",
  }),
  transactionMaxTimeoutMs: int({
    default: 15 * minute,
    min: 1,
    doc: "The longest transaction timeout that a producer may request, in milliseconds. A transaction that lasts longer than its producer's timeout is aborted.",
  }),
  transactionalIdExpirationMs: int({
    default: 7 * 24 * hour,
    min: 1,
    doc: "The time after its last transaction at which a transactional id is forgotten, in milliseconds.",
  }),
  transactionalIdMaxCount: int({
    default: 100_000,
    min: 1,
    doc: "The maximum number of transactional ids in the cluster; the controllers hold them in memory, so the default is lower with under 4 GiB of memory. At the limit, a new id evicts the one that has been idle longest.",
  }),
  producerIdExpirationMs: long({
    default: 24 * hour,
    min: 1,
    doc: "The time after its last batch at which a partition forgets the sequence of an idempotent producer, in milliseconds.",
  }),
  producerStateMaxCount: int({
    default: -1,
    min: -1,
    except: 0,
    minMeans:
      "automatic: one for each 6,000 bytes of `node.memory.bytes` above 96 MiB, or for each 3,000 bytes of the heap limit, whichever gives fewer",
    doc: "The maximum number of producer states in this broker: one for each idempotent producer in each replica that it has written to. States that have been idle for five minutes are dropped to stay below it. At the limit, partitions reject producers that are new to them, with an error that clients retry.",
  }),
} as const;
