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
