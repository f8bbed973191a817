/** A range of levels of the feature `metadata.version`, including both ends. */
export interface MetadataVersions {
  readonly min: number;
  readonly max: number;
}

/**
 * The levels at which this version runs. The lowest is the highest of the last release, whose nodes can run beside this version's. Data of
 * a lower level still opens, and the active controller raises it to the lowest level before brokers get it.
 */
export const metadataVersions: MetadataVersions = { min: 16, max: 17 };

/** The fix for a cluster in which some nodes are too old to run beside this version. */
export const FULL_STOP_ADVICE = "stop all nodes and start them on this version";

/** From this level on consumer groups may have members. */
export const METADATA_VERSION_WITH_GROUPS = 2;
/**
 * From this level on the controllers may assign the partitions of a group (KIP-848), groups have a history, and committed offsets may have
 * a retention time of their own.
 */
export const METADATA_VERSION_WITH_CONSUMER_GROUPS = 3;
/** From this level on there are transactions, and topics are compacted. */
export const METADATA_VERSION_WITH_TRANSACTIONS = 4;
/**
 * From this level on the log of a partition records a sequence number for each transaction that begins in it. So transactions of one
 * producer epoch can be told apart, even if the log has lost the end marker of one of them.
 */
export const METADATA_VERSION_WITH_NUMBERED_TRANSACTIONS = 5;
/** From this level on, the committed offsets of a group are stored together, and heartbeats of many members are sent together. */
export const METADATA_VERSION_WITH_MANY_GROUPS = 5;
/**
 * From this level on the controllers offer the assignor "tasks" for stream processing, and store the tasks that members report in
 * heartbeats.
 */
export const METADATA_VERSION_WITH_TASKS = 6;
/** From this level on the cluster keeps credentials of users, ACLs, and quotas. */
export const METADATA_VERSION_WITH_ACLS = 7;
/** From this level on there are share groups, whose members share the records of each partition. */
export const METADATA_VERSION_WITH_SHARE_GROUPS = 8;
/** From this level on the controllers store which topics a share group has subscribed to, and when the retry pauses of its records end. */
export const METADATA_VERSION_WITH_SHARE_SUBSCRIPTIONS = 9;
/** From this level on brokers use the write journal, which earlier builds cannot replay. */
export const METADATA_VERSION_WITH_JOURNAL = 10;
/** From this level on the cluster keeps a schema registry, and topics may validate schema ids. */
export const METADATA_VERSION_WITH_SCHEMAS = 11;
/** From this level on the cluster can back itself up to an object store, and tier topics. */
export const METADATA_VERSION_WITH_REMOTE_STORAGE = 12;
/** From this level on the controllers store who owns the object store, and which of its objects are missing. Below it they delete none. */
export const METADATA_VERSION_WITH_STORE_CHECKS = 13;
/** From this level on a topic may be a mirror, with the id and the offsets of a topic in another cluster. */
export const METADATA_VERSION_WITH_MIRRORS = 14;
/** From this level on a marker that raises the producer epoch says which transaction of the old epoch it ends. */
export const METADATA_VERSION_WITH_FENCED_NUMBERS = 15;
/** From this level on a partition's record has the epoch of its last unclean election. */
export const METADATA_VERSION_WITH_UNCLEAN_EPOCHS = 16;
