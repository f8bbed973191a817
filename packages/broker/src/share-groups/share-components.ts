import type { Components } from "../operations/components.ts";
import type { Partition } from "../partition/partition.ts";
import type { Isolation } from "../partition/reading/readable.ts";
import type { ShareRecordReader } from "./reading/record-reading.ts";
import type { UnfinishedLimit } from "./reading/unfinished-limit.ts";

/** The components of the broker that share groups use. */
export interface ShareComponents extends Components<"clock" | "codecs" | "config" | "image" | "controllerLink" | "logger" | "random"> {
  readonly records: ShareRecordReader;
  /**
   * The unfinished key scans, by partition and group. A scan stops when it has to wait for a download from the object store, and the next
   * fetch resumes it. If it started over instead, a scan of more records than the cache of downloads holds would never end.
   */
  readonly keyScans: Map<string, KeyScan>;
  readonly unfinishedLimit: UnfinishedLimit;
  /** Whether the connection on which a member last fetched from this broker, or reclaimed locks, is open. */
  readonly isConnected: (group: string, member: string) => boolean;
}

/** The partition that a share group reads, with the group's settings for reading it. */
export interface ShareSource {
  readonly partition: Partition;
  readonly isolation: Isolation;
  /** Whether the records of each key keep their order. */
  readonly keepsOrder: boolean;
}

export interface KeyScan {
  /** Identifies the records whose keys are wanted. A scan is resumed only for the same records. */
  readonly goal: string;
  readonly keys: Map<number, number | null>;
  /** The first offset that was not scanned. A read may pass the end of one run of unfinished records, and so cover the next runs too. */
  at: number;
}
