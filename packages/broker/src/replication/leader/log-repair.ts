import { type Log, LogFailedError } from "@ottla/log";
import { batches, isRecoveredMarker, ProtocolError, type pb, uuidToBytes } from "@ottla/protocol";
import type { Replica } from "../../partition/replica.ts";

const READ_BYTES = 1 << 20;

/** The leader or the follower whose log is repaired. */
interface Role {
  readonly replica: Replica;
  readonly epoch: number;
}

/**
 * Repairs damaged logs with records from the peer at the other end of one replication session: a follower's log from its leader, and a
 * leader's log from a follower that is damaged too, before that one may truncate its log. In all methods `key` identifies the partition.
 */
export class LogRepair {
  readonly #sendRequest: (request: pb.ReplicationRepairRequest) => void;
  /**
   * For each partition, the damaged ranges that were requested from the peer, by first offset. "asked": the answer is outstanding.
   * "missing": the answer did not repair that offset, so the range is not requested again.
   */
  readonly #asked = new Map<string, Map<number, "asked" | "missing">>();

  constructor(sendRequest: (request: pb.ReplicationRepairRequest) => void) {
    this.#sendRequest = sendRequest;
  }

  /**
   * Call this when the follower has stopped replicating the partition. The peer will not answer any more, and may have other records when it
   * resumes.
   */
  forget(key: string): void {
    this.#asked.delete(key);
  }

  /** Asks the peer for the first damaged range that it may have, unless that request is already outstanding.
   * @param endOffset the end of the peer's log
   * @returns whether the peer may still have something that this log has lost */
  askForNext(key: string, { replica, epoch: leaderEpoch }: Role, endOffset: number): boolean {
    let asked = this.#asked.get(key);
    const wanted = replica.log.damagedRanges.find(({ from }) => from < endOffset && asked?.get(from) !== "missing");
    if (wanted === undefined) return false;
    if (asked === undefined) this.#asked.set(key, (asked = new Map()));
    if (asked.has(wanted.from)) return true;
    asked.set(wanted.from, "asked");
    const { from: fromOffset, until } = wanted;
    const untilOffset = Math.min(until, endOffset);
    // From `compactedTo` the peer can tell whether its records would bring deleted keys back.
    const { compactedTo } = replica.log;
    this.#sendRequest({
      topicId: uuidToBytes(replica.topicId),
      partition: replica.index,
      leaderEpoch,
      fromOffset,
      untilOffset,
      compactedTo,
    });
    return true;
  }

  /** Puts the records that the peer has sent into the log. `bytes` is copied.
   * @throws if the log cannot be repaired at present. The range is then requested from the peer again */
  async applyRecords(key: string, { replica }: Role, records: pb.ReplicationRepairRecords, bytes: Uint8Array): Promise<void> {
    const { fromOffset } = records;
    const asked = this.#asked.get(key);
    if (asked?.get(fromOffset) !== "asked") return;
    asked.delete(fromOffset);
    const { environment, log, name } = replica;
    const lastOffset = (log.damageAt(fromOffset)?.until ?? 0) - 1;
    const repaired = bytes.length > 0 && (await repairLog(log, records, bytes.slice()));
    // A long range arrives in many parts.
    if (repaired && log.damageAt(lastOffset) === null)
      environment.logger.warn({ partition: name, lastOffset }, `Repaired damaged offsets of ${name} from another replica`);
    if (!repaired || log.damageAt(fromOffset) !== null) asked.set(fromOffset, "missing");
  }
}

/** Writes the peer's batches into the damaged range at `fromOffset`.
 * @returns whether the log has accepted them */
async function repairLog(
  log: Log,
  { fromOffset, lackingFromOffset, lackingBytes }: pb.ReplicationRepairRecords,
  bytes: Uint8Array,
): Promise<boolean> {
  try {
    // A recovered marker fits only a log that has given up the same offsets. In another its offset stays damaged.
    const { skippedBytes, usable } = fromOffset < log.sparseTo ? { skippedBytes: 0, usable: bytes } : firstOriginals(bytes);
    if (usable.length === 0) return false;
    // `repair` needs the byte position of the batches within this log's damaged range. It is 0 unless the peer lacks the start of
    // that range too. The peer then skips its own gap, which begins at `lackingFromOffset` and has `lackingBytes` bytes. That gap may
    // begin before this log's range, so subtract the part of the gap that lies before the range.
    const gapBytesBeforeRange = await bytesBetween(log, lackingFromOffset, fromOffset);
    // Null means that the two logs have different batches here, after a compaction. The position is then unknown (-1), and offsets alone
    // place the batches.
    return await log.repair(usable, fromOffset, gapBytesBeforeRange === null ? -1 : lackingBytes + skippedBytes - gapBytesBeforeRange);
  } catch (error) {
    // A ProtocolError means that the peer's bytes cannot be used. The exception is LogFailedError: this log refuses writes.
    if (error instanceof ProtocolError && !(error instanceof LogFailedError)) return false;
    throw error;
  }
}

/** The first batches that follow one another without a recovered marker. */
function firstOriginals(bytes: Uint8Array): { skippedBytes: number; usable: Uint8Array } {
  let [start, end] = [0, 0];
  for (const { header, bytes: batch } of batches(bytes)) {
    const isMarker = isRecoveredMarker(header, batch);
    if (isMarker && end > start) break;
    end += batch.length;
    if (isMarker) start = end;
  }
  return { skippedBytes: start, usable: bytes.subarray(start, end) };
}

/**
 * The size in bytes of the part of a log between two offsets, damaged ranges included; null if the offsets are not at the boundaries of its
 * batches.
 */
async function bytesBetween(log: Log, start: number, end: number): Promise<number | null> {
  let bytes = 0;
  for (let from = start; from < end;) {
    const damage = log.damageAt(from);
    if (damage !== null) {
      if (damage.from !== from) return null;
      bytes += damage.bytes;
      from = damage.until;
      continue;
    }
    const read = await log.read({ from, until: end, maxBytes: READ_BYTES });
    if (read.nextOffset === from) return null;
    bytes += read.bytes;
    from = read.nextOffset;
  }
  return bytes;
}
