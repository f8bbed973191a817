/** A range of levels of the feature `metadata.version`, including both ends. */
export interface MetadataVersions {
  readonly min: number;
  readonly max: number;
}

/**
 * The levels at which this version runs. The lowest is the highest of the last release, whose nodes can run beside this version's. Data of
 * a lower level still opens, and the active controller raises it to the lowest level before brokers get it.
 */
export const metadataVersions: MetadataVersions = { min: 16, max: 18 };

/** The fix for a cluster in which some nodes are too old to run beside this version. */
export const FULL_STOP_ADVICE = "stop all nodes and start them on this version";
