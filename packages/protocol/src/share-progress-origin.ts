import type { ShareProgressRecord } from "./grpc/generated/metadata.ts";

/** Up to metadata.version 16 a record has no `origin`. Its `leaderEpoch` is the epoch plus 1 for a reset, and plus this for a copy. */
const COPY_BASE = 2 ** 31;

export interface ShareProgressOrigin {
  readonly by: "leader" | "reset" | "mirror";
  /**
   * The last leader epoch whose records the progress can refer to. Later ones may reuse its offsets after an unclean election. -1 for a
   * copy while its topic is a mirror, where an offset always means the same record, and if the epoch of a reset is not known.
   */
  readonly epoch: number;
}

export function shareProgressOrigin({ leaderEpoch, write, origin }: ShareProgressRecord): ShareProgressOrigin {
  if (write > 0) return { by: "leader", epoch: leaderEpoch };
  if (origin) return { by: origin.isCopy ? "mirror" : "reset", epoch: origin.leaderEpoch };
  return leaderEpoch >= COPY_BASE - 1 ? { by: "mirror", epoch: leaderEpoch - COPY_BASE } : { by: "reset", epoch: leaderEpoch - 1 };
}

/** The inverse of {@link shareProgressOrigin}. */
export function shareProgressOriginFields(
  by: "reset" | "mirror",
  epoch: number,
): Pick<ShareProgressRecord, "leaderEpoch" | "write" | "origin"> {
  return { leaderEpoch: 0, write: 0, origin: { isCopy: by === "mirror", leaderEpoch: epoch } };
}

export function shareProgressAtLevel16(record: ShareProgressRecord): ShareProgressRecord {
  const { origin } = record;
  return origin ? { ...record, leaderEpoch: origin.leaderEpoch + (origin.isCopy ? COPY_BASE : 1), origin: undefined } : record;
}
