import type { Log } from "@ottla/log";
import type { pb } from "@ottla/protocol";

/**
 * Whether a log has the same history as uploaded records that end at `endOffset`, as far as it can tell. They differ only after committed
 * records were lost, as in an unclean election.
 */
export function continuesLog(uploaded: Pick<pb.RemoteUpload, "endOffset" | "lastEpoch"> | undefined, log: Log): boolean {
  if (uploaded === undefined) return true;
  const { endOffset, lastEpoch } = uploaded;
  if (endOffset > log.endOffset) return false;
  return endOffset <= log.startOffset || lastEpoch < 0 || log.epochAt(endOffset - 1) === lastEpoch;
}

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
