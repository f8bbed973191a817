// A leader's write of share progress names its own epoch. The progress that no leader has written (`write` 0) has its origin in that field.
import type { ShareProgressRecord } from "./grpc/generated/metadata.ts";

const COPY_BASE = 2 ** 31;

export interface ShareProgressOrigin {
  readonly by: "leader" | "reset" | "mirror";
  /**
   * The last leader epoch whose records the progress can refer to. Later ones may reuse its offsets after an unclean election. -1 for a
   * copy while its topic is a mirror, where an offset always means the same record, and for a reset by an earlier release.
   */
  readonly epoch: number;
}

export function shareProgressOrigin({ leaderEpoch, write }: ShareProgressRecord): ShareProgressOrigin {
  if (write > 0) return { by: "leader", epoch: leaderEpoch };
  return leaderEpoch >= COPY_BASE - 1 ? { by: "mirror", epoch: leaderEpoch - COPY_BASE } : { by: "reset", epoch: leaderEpoch - 1 };
}

/** The inverse of {@link shareProgressOrigin}. */
export function shareProgressOriginFields(by: "reset" | "mirror", epoch: number): Pick<ShareProgressRecord, "leaderEpoch" | "write"> {
  return { leaderEpoch: epoch + (by === "mirror" ? COPY_BASE : 1), write: 0 };
}
