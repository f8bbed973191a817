// A history lists what the simulated clients requested and received. After a run it is checked against Kafka's guarantees.

/** One send and its result, as the sending process saw them. All times are from one monotonic clock. */
export interface Send {
  readonly kind: "send";
  readonly producer: string;
  /** Increases by one with each send of a producer. */
  readonly sequence: number;
  readonly partition: number;
  /** Unique over the whole history. */
  readonly value: string;
  readonly invokedMs: number;
  readonly completedMs: number;
  /** `fail`: the record is certainly not in the log. `unknown`: it may be there or not. */
  readonly outcome: "ok" | "fail" | "unknown";
  /** The offset that the broker returned with `ok`. */
  readonly offset: number;
}

/** One record that a reader has received. */
export interface Read {
  readonly kind: "read";
  readonly reader: string;
  /** Changes when the reader seeks or restarts. */
  readonly assignment: number;
  readonly partition: number;
  readonly offset: number;
  readonly value: string;
}

/** A commit of a group's offset (kind `commit`), or a fetch of the committed offset (kind `committed`). */
export interface Commit {
  readonly kind: "commit" | "committed";
  readonly group: string;
  readonly partition: number;
  /** The offset that was sent, or that the fetch has returned. */
  readonly offset: number;
  readonly invokedMs: number;
  readonly completedMs: number;
  readonly outcome: "ok" | "fail" | "unknown";
}

/** The end offset of a partition, as its leader has reported it. */
export interface ReportedEndOffset {
  readonly kind: "latest";
  readonly partition: number;
  readonly offset: number;
  /** The epoch of the leader that answered. */
  readonly leaderEpoch: number;
  readonly invokedMs: number;
  readonly completedMs: number;
}

/** An acknowledged change of the cluster's metadata. */
export interface MetadataChange {
  readonly kind: "metadata change";
  /** What was changed. */
  readonly key: string;
  /** The entry of the controllers' log that made the change. */
  readonly index: number;
  readonly invokedMs: number;
  readonly completedMs: number;
}

export type Event = Send | Read | Commit | ReportedEndOffset | MetadataChange;

/** A range of offsets in one partition. */
export interface PartitionOffsetRange {
  readonly partition: number;
  readonly fromOffset: number;
  /** Exclusive. */
  readonly untilOffset: number;
}

/** All records of a partition, read at the end of a run. */
export interface FinalRead {
  readonly partition: number;
  readonly startOffset: number;
  readonly endOffset: number;
  readonly records: readonly { readonly offset: number; readonly value: string }[];
  /** Ranges of offsets that the broker reported as damaged. */
  readonly refused?: readonly Omit<PartitionOffsetRange, "partition">[];
}

/** The content of one replica's log at the end. */
export interface ReplicaDump {
  readonly node: string;
  readonly partition: number;
  readonly highWatermark: number;
  /** The first offset that the replica serves. It may still have earlier batches, or none at all. */
  readonly startOffset: number;
  readonly batches: readonly { readonly baseOffset: number; readonly lastOffset: number; readonly hash: string }[];
}

/** A violation of Kafka's guarantees that a check has found in the history. The kinds:
 * - `lost`, `doubled`, `reordered`: a record, or the result of processing it, is missing, is there twice, or is out of order
 * - `inconsistent`: two different values were seen at one offset
 * - `never sent`: the log has a record that nobody sent, or whose send was refused
 * - `gap`: the final read of a partition misses offsets
 * - `refused`: the offsets that a broker reports as damaged are not those that were damaged
 * - `skipped`: a reader got an offset that does not directly follow its previous one
 * - `end fell`: the end offset of a partition went back
 * - `stale end`: a leader reported an end offset that leaves out an acknowledged record
 * - `committed offset fell`: a fetch returned an offset that cannot be the group's latest commit
 * - `metadata`: metadata changes share an entry of the controllers' log, or are out of order there
 * - `diverged`: the logs of two replicas differ */
export interface Anomaly {
  readonly kind:
    | "lost"
    | "doubled"
    | "inconsistent"
    | "never sent"
    | "reordered"
    | "gap"
    | "refused"
    | "skipped"
    | "end fell"
    | "stale end"
    | "committed offset fell"
    | "metadata"
    | "diverged";
  readonly text: string;
}
