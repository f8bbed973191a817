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

/** From this level on there are share groups, whose members share the records of each partition. */
export const METADATA_VERSION_WITH_SHARE_GROUPS = 8;
/** From this level on the controllers store which topics a share group has subscribed to, and when the retry pauses of its records end. */
export const METADATA_VERSION_WITH_SHARE_SUBSCRIPTIONS = 9;
