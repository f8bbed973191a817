import type { Components } from "../operations/components.ts";
import type { Partition } from "../partition/partition.ts";
import type { Isolation } from "../partition/reading/readable.ts";
import type { ShareRecordReader } from "./record-reading.ts";
import type { UnfinishedLimit } from "./unfinished-limit.ts";

/** The components of the broker that share groups use. */
export interface ShareComponents extends Components<"clock" | "codecs" | "config" | "image" | "controllerLink" | "logger"> {
  readonly records: ShareRecordReader;
  /** The scans that wait for a download. One that began again each time would never end if the cache cannot hold its records. */
  readonly keyScans: Map<string, KeyScan>;
  readonly unfinishedLimit: UnfinishedLimit;
}

/** The partition that a share group reads, with the group's settings for reading it. */
export interface ShareSource {
  readonly partition: Partition;
  readonly isolation: Isolation;
  /** Whether the records of each key keep their order. */
  readonly keepsOrder: boolean;
}

export interface KeyScan {
  /** Identifies the records whose keys are wanted. */
  readonly goal: string;
  readonly keys: Map<number, number | null>;
  /** The first offset that was not scanned. A scan may pass the end of its run, and so cover the next runs too. */
  at: number;
}
