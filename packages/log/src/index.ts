// The storage of partition logs on disk: segments, indexes, recovery and compaction. A `LogDirectory` opens each `Log`.

// Compaction: its result and options, the part of a log that it can compact now, and the state of producers that it needs.
export type { CompactionResult, CompactionOptions } from "./compaction/compact.ts";
export type { CompactableRange } from "./compaction/compactable.ts";
export type { Producers as CompactionProducers } from "./compaction/compact-batch.ts";
// `Pace` limits the speed of compaction.
export { CompactionStoppedError, Pace } from "./compaction/pace.ts";
export { LogDirectory } from "./directory/log-directory.ts";
// Releases the disk space that log directories keep in reserve, so that a node can start on a full disk.
export { freeReserves } from "./directory/reserve.ts";
export type { LogDirectoryOptions } from "./directory/options.ts";
export { LogDamagedError, LogFailedError } from "./errors.ts";
// Small files with a versioned header and a checksum.
export { type FileFormat, NewerFormatError, encodeFile, decodeFile } from "./format/file-header.ts";
// What recovery found when a log was opened.
export type { Recovery } from "./log/core.ts";
export { Log } from "./log/log.ts";
// Ranges of offsets that cannot be read, and ranges without records.
export type { DamagedOffsets, Gap } from "./log/log-status.ts";
export { copyReadResult, type ReadOptions, type ReadResult } from "./log/reader.ts";
// The result of a lookup by timestamp.
export type { FoundBatch } from "./log/times.ts";
export type { LogSettings } from "./settings.ts";
