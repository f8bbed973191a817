import type { Log } from "@ottla/log";
import type { pb } from "@ottla/protocol";
import { continuesLog } from "@ottla/remote";

/**
 * Whether a log has records of a leader that came after the last upload. If it does not continue the remote log nevertheless, that leader
 * had no object store, and its records are the partition's now.
 */
export function hasLaterHistory({ upload, uploadEpoch }: pb.RemoteLogRecord, log: Log): boolean {
  return log.lastBatchEpoch > Math.max(uploadEpoch, upload?.lastEpoch ?? -1);
}

/** Whether a log lacks uploaded records, or offsets that the remote log has deleted. */
export function lacksRemoteLog(remote: pb.RemoteLogRecord, log: Log): boolean {
  return remote.startOffset > log.endOffset || !continuesLog(remote.upload, log);
}
