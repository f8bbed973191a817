// How much of a file is stored, and where its import continues.
import { count, plural } from "../format.ts";

/** A place in the file. Every record before `line` is stored, at an offset below its partition's entry in `offsets`. */
interface Checkpoint {
  readonly line: number;
  /** How many records are before the line. */
  readonly records: number;
  readonly offsets: readonly number[];
}

/** What the server knows of one upload. It counts only the records of that upload. */
export interface UploadStatus {
  readonly records: number;
  readonly checkpoint: Checkpoint | null;
  readonly isExact: boolean;
  readonly producerIds: readonly number[];
}

export interface ImportPosition extends Checkpoint {
  /** How many records are known to be stored, including some after the checkpoint. */
  readonly stored: number;
  /** Whether no record from `line` on is stored. Otherwise the server has to compare those with the topic. */
  readonly isExact: boolean;
  /** The producer ids of all uploads so far, by which the server recognizes their records. */
  readonly producerIds: readonly number[];
}

/** The position after an upload that began at `before`.
 * @param options.isFinal whether the status is from after the end of the upload */
export function advanced(before: ImportPosition, status: UploadStatus | null, { isFinal }: { isFinal: boolean }): ImportPosition {
  if (status === null) return { ...before, isExact: false };
  const { checkpoint } = status;
  const stored = Math.max(before.stored, before.records + status.records);
  const producerIds = [...before.producerIds, ...status.producerIds];
  if (checkpoint === null) return { ...before, stored, producerIds, isExact: before.isExact && isFinal && status.records === 0 };
  return { ...checkpoint, records: before.records + checkpoint.records, stored, producerIds, isExact: isFinal && status.isExact };
}

export function storedText({ line, stored, isExact }: ImportPosition, total: number): string {
  const all = `the file's ${plural(total, "record")}`;
  if (!isExact) return `At least ${count(stored)} of ${all} ${stored === 1 ? "is" : "are"} stored, and perhaps more.`;
  if (stored === 0) return "Nothing was stored.";
  return `${count(stored)} of ${all} ${stored === 1 ? "is" : "are"} stored: those before line ${count(line)}.`;
}
