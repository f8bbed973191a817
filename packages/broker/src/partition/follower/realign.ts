import type { Gap } from "@ottla/log";
import { formatRange, type pb } from "@ottla/protocol";
import type { Replica } from "../replica.ts";

/** The leader and the leader epoch under which a follower truncates or resets its log. */
export interface Following {
  readonly leader: number;
  readonly epoch: number;
  readonly topicId: Uint8Array;
}

/** A snapshot of the producers' state at an offset. The leader sends it to a follower whose log is reset to begin at that offset. */
export interface ProducerSnapshotAt {
  readonly offset: number;
  readonly bytes: Uint8Array;
}

/**
 * Truncates a follower's log at `offset`, because from there on it is damaged or differs from the leader's log.
 * @param isRefetch true if the leader has the truncated records too, so that the follower fetches them again and nothing is lost
 */
export async function truncateLog(
  replica: Replica,
  offset: number,
  { leader, epoch, topicId }: Following,
  { isRefetch }: { readonly isRefetch: boolean },
): Promise<void> {
  const { log, producers, environment, index, name, highWatermark } = replica;
  const fromEnd = log.endOffset;
  // Runs the truncation, and then rebuilds the producers' state (epochs, sequences, open transactions) for the shorter log.
  await producers.reloadAfter(environment.clock.wallMs(), () => log.truncateTo(offset));
  const toEnd = log.endOffset;
  if (toEnd < highWatermark && !isRefetch)
    environment.logger.error(
      { partition: name, leaderEpoch: epoch, highWatermark, toEnd },
      `Truncated the log of ${name} to offset ${toEnd}, below its high watermark ${highWatermark}, to match its leader's log. This replica has dropped committed records that the leader does not have, so they may be lost. Run ottla cluster events to see whether an unclean election caused this`,
    );
  replica.clampHighWatermark();
  if (toEnd === fromEnd) return;
  // The truncation is counted in the metrics, logged, and reported to the controllers, which record it as a cluster event.
  replica.metrics.recordTruncation(fromEnd - toEnd);
  environment.logger.warn(
    { partition: name, leader, leaderEpoch: epoch, fromEnd, toEnd },
    `Truncated the log of ${name} from offset ${fromEnd} to ${toEnd}, ${isRefetch ? "in order to fetch these offsets again from its leader" : "because it differed from its leader's"}`,
  );
  environment.peers.reportTruncation({ topicId, partition: index, leaderEpoch: epoch, fromEnd, toEnd });
}

/**
 * Empties a follower's log and restarts it at `offset`, because the leader no longer has the records or the tombstones that the follower
 * lacks.
 */
export async function resetLog(
  replica: Replica,
  { offset, tombstonesRemovedTo, deletionsRemovedTo }: Pick<pb.AttachedPartition, "offset" | "tombstonesRemovedTo" | "deletionsRemovedTo">,
  snapshot: ProducerSnapshotAt | null,
  { leader }: Following,
): Promise<void> {
  const { log, producers, environment, name } = replica;
  const fromEnd = log.endOffset;
  // The snapshot is saved first. If the power fails before the reset, the snapshot is above the log end and is removed at the next start;
  // after the reset it is valid.
  if (snapshot !== null && snapshot.offset === offset) await producers.installSnapshot(offset, snapshot.bytes);
  await producers.reloadAfter(environment.clock.wallMs(), () => log.resetTo(offset, tombstonesRemovedTo, deletionsRemovedTo));
  replica.clampHighWatermark();
  environment.logger.info(
    { partition: name, leader, fromEnd, offset },
    `Emptied the log of ${name}, which begins at offset ${offset} now: its leader no longer has the records or the tombstones that it lacked`,
  );
}

/** Continues a follower's log after offsets that no replica has any more. */
export async function skipLostOffsets(replica: Replica, gap: Gap, { leader }: Following): Promise<void> {
  const { log, environment, name } = replica;
  await log.skipTo(gap);
  replica.producers.onGap(gap);
  environment.logger.warn(
    { partition: name, leader, from: gap.from, until: gap.until },
    gap.accepted
      ? `Skipped ${formatRange(gap)} of ${name}, which an operator has given up`
      : `This replica continues after ${formatRange(gap)} of ${name}, where no replica has intact records. Reading there fails until you restore the records or give them up. Run ottla cluster status for the next step`,
  );
}
