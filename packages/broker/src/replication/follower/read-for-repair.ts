import { type Clock, delay, Limiter, type Session } from "@ottla/host";
import { type pb, ProtocolError } from "@ottla/protocol";
import type { Log } from "@ottla/log";
import type { Replica } from "../../partition/replica.ts";
import { encodeFrame } from "../frames.ts";

const READ_BYTES = 1 << 20;
const RETRY_MS = 5000;

/** Records from this log that another replica has lost. */
interface RepairRecords {
  /** Whole record batches, in order. */
  readonly parts: readonly Uint8Array[];
  /**
   * This log may be damaged too, just before these records. These are the first offset and the size of that damage; the size is 0 if there
   * is none.
   */
  readonly lackingFromOffset: number;
  readonly lackingBytes: number;
}

/** Answers the requests for damaged records that the peer of one replication session sends. */
export class RepairAnswers {
  readonly #session: Session;
  readonly #clock: Clock;
  /** The peer may ask for thousands of partitions at once, and each answer takes a mebibyte until the session has sent it. */
  readonly #turns = new Limiter(2);
  readonly #closed = new AbortController();

  constructor(session: Session, clock: Clock) {
    this.#session = session;
    this.#clock = clock;
    void session.closed.then(() => this.#closed.abort());
  }

  /** @param read is called again later if it returns null. Its errors are passed on */
  async answer(request: pb.ReplicationRepairRequest, read: () => Promise<RepairRecords | null>): Promise<void> {
    const { topicId, partition, leaderEpoch, fromOffset } = request;
    // The topic id is copied, because a view would keep the whole frame in memory.
    const id = { topicId: topicId.slice(), partition, leaderEpoch, fromOffset };
    const { signal } = this.#closed;
    const tryToAnswer = async (): Promise<boolean> => {
      const found = await read();
      if (found === null) return false;
      const { parts, ...damage } = found;
      await this.#session.send(encodeFrame("repairRecords", { ...id, ...damage }, parts)).catch(() => {});
      return true;
    };
    try {
      while (!(await this.#turns.run(tryToAnswer, signal))) await delay(this.#clock, RETRY_MS, signal);
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }
}

/**
 * Like {@link readForRepair}, at a leader for its follower. The follower gets nothing where compaction may have made the logs differ,
 * because a mixture of both could bring deleted keys back. It then truncates its log, and fetches the rest again.
 * @param replica undefined if this broker does not lead the partition in the follower's epoch
 */
export async function readForFollower(replica: Replica | undefined, request: pb.ReplicationRepairRequest): Promise<RepairRecords | null> {
  const { fromOffset } = request;
  const nothing = { parts: [], lackingFromOffset: fromOffset, lackingBytes: 0 };
  const found = replica === undefined ? nothing : await readForRepair(replica, request).catch(() => nothing);
  return fromOffset < (replica?.log.sparseTo ?? 0) ? nothing : found;
}

/**
 * Reads, for a replica that repairs its log, the first records that this one has in the requested range. Returns no records if the whole
 * range is damaged here too, or if this replica should become the leader instead ({@link wouldReviveDeleted}).
 * @returns null while the disk fails to read them and may recover. Once told that they are missing, the follower would truncate its log
 */
export async function readForRepair({ log }: Replica, request: pb.ReplicationRepairRequest): Promise<RepairRecords | null> {
  const { fromOffset, untilOffset: until } = request;
  const lackingFromOffset = log.damageAt(fromOffset)?.from ?? fromOffset;
  let lackingBytes = 0;
  if (wouldReviveDeleted(log, request)) return { parts: [], lackingFromOffset, lackingBytes };
  for (let from = fromOffset; from < until;) {
    const damage = log.damageAt(from);
    if (damage !== null) {
      if (await log.mayBecomeReadable(from)) return null;
      lackingBytes += damage.bytes;
      from = damage.until;
      continue;
    }
    try {
      const { parts } = await log.read({ from, until, maxBytes: READ_BYTES });
      // `sparseTo` is the offset below which compaction may have removed records from batches. From there on, an empty result is final.
      if (parts.length > 0 || from >= log.sparseTo) return { parts, lackingFromOffset, lackingBytes };
      // Compaction may have left an empty batch that ends after the range for which the leader has asked. `until` excludes it, so it is
      // read without that limit.
      const { parts: longer } = await log.read({ from, until: log.endOffset, maxBytes: 1 });
      return { parts: longer, lackingFromOffset, lackingBytes };
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      // The read may have just found the range damaged: then the loop continues after it.
      if (log.damageAt(from) === null) break;
    }
  }
  return { parts: [], lackingFromOffset, lackingBytes };
}

/**
 * Whether deleted keys would reappear if the leader got this log's records: compaction has removed tombstones here, and the leader may
 * still have the records that they deleted. The leader then gets nothing, and this follower can become the leader once it has repaired its
 * own log. That works only if the follower's damage lies after the requested range, because its log is truncated at the damage. If the
 * damage lies earlier, the leader gets the records anyway: losing records is worse than reviving deleted ones.
 */
function wouldReviveDeleted(log: Log, { fromOffset, untilOffset, compactedTo }: pb.ReplicationRepairRequest): boolean {
  const removedTo = Math.min(log.tombstonesRemovedTo, untilOffset);
  const [damaged] = log.damagedRanges;
  return fromOffset < removedTo && compactedTo < removedTo && (damaged === undefined || damaged.from >= untilOffset);
}
