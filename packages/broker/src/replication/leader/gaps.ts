import { LogDamagedError } from "@ottla/log";
import { formatRange, type pb, ProtocolError, uuidToBytes } from "@ottla/protocol";
import type { Attachment } from "./attachment.ts";

/**
 * Builds the message that tells a follower to skip offsets which the leader's log has lost. While another replica may still have them, the
 * follower must wait instead: that replica can become the leader once it is in sync. Damaged offsets that no other replica has are marked
 * as lost here.
 * @param attachment the leader's state for sending this partition to the follower; `nextOffset` is the offset that could not be read
 * @param error why the offsets could not be read
 * @returns null if the offsets are not lost, and only this read has failed
 * @throws ProtocolError that names the offsets, while another replica may have them
 */
export async function buildGapMessage({ leader, nextOffset }: Attachment, error: unknown): Promise<pb.ReplicationGap | null> {
  const { replica, epoch: leaderEpoch, inSync } = leader;
  const { log, topicId, index: partition, environment, name } = replica;
  if (error instanceof LogDamagedError) {
    // A leader with a damaged log leaves the in-sync set when another replica can lead.
    inSync.proposeIfNeeded();
    if (log.damagedRanges.some(({ from, until }) => from <= nextOffset && nextOffset < until)) {
      // A follower that skips the records could replace this replica, whose log would then be deleted.
      if (inSync.noOtherReplicaHasRecordsFrom(nextOffset) && (await log.mayBecomeReadable(nextOffset))) return null;
      if (!inSync.noOtherReplicaHasRecordsFrom(nextOffset)) throw mayExistOnOtherReplica(name, error, environment.nodeId);
      await log.markLost(nextOffset);
      // Producers that still wait for the acknowledgement of these offsets get an error.
      leader.failLostBatches(nextOffset, error.until);
      environment.logger.error(
        { partition: name, from: nextOffset, until: error.until, file: error.file },
        `Reading ${formatRange({ from: nextOffset, until: error.until })} of ${name} fails until you restore the records or give them up. They are damaged in ${error.file}, and no other replica has them. Run ottla cluster status for the next step`,
      );
    }
  }
  const gap = log.gapAt(nextOffset);
  if (gap === null) return null;
  const { from: fromOffset, until: untilOffset, epochs, accepted } = gap;
  return { topicId: uuidToBytes(topicId), partition, leaderEpoch, fromOffset, untilOffset, epochs: [...epochs], accepted };
}

function mayExistOnOtherReplica(partition: string, { from, until, file }: LogDamagedError, leader: number): ProtocolError {
  return new ProtocolError(
    "KAFKA_STORAGE_ERROR",
    `The records at ${formatRange({ from, until })} of ${partition} are damaged at its leader, broker ${leader} (${file}), and another of its replicas may have them. ` +
      `Followers cannot continue past these offsets until that replica is in sync again, or is removed from the partition`,
  );
}
