import { listOffset } from "../partition/reading/list-offsets.ts";
import { recordAt } from "../partition/reading/record-at.ts";
import type { BatchHost } from "../partition/reading/walk-batch.ts";
import type { GroupPosition } from "./group-series.ts";

/** Limit on the records read for one refresh of the lag metrics, so that the cost of the metrics stays bounded. */
const READS_MAX = 1_000;

/** The first unread record that was found for a group at one position. */
interface FoundRecord {
  /** The group's position ({@link GroupPosition.next}) at the time of the search. */
  readonly next: number;
  /** The offset of the record; the end of the partition if there was none. */
  readonly unreadOffset: number;
  /** The timestamp of the record; null if there is none. */
  readonly sinceMs: number | null;
  /** False while the record may still be aborted, or could not be read. */
  readonly isFinal: boolean;
}

/**
 * Finds the timestamp of the oldest record that each consumer group has not read, for the metrics of lag in seconds. Results are cached, so
 * that a record is read only once.
 */
export class UnreadTimes {
  readonly #host: BatchHost;
  #cache = new Map<string, FoundRecord>();
  /**
   * The index of the position at which the next refresh begins (round robin), so that every position is read eventually if there are more
   * than READS_MAX.
   */
  #first = 0;

  constructor(host: BatchHost) {
    this.#host = host;
  }

  /**
   * Sets `unreadSinceMs` of each position, and moves `next` to the end if no record is left to read. Without a commit, `next` moves to
   * the first record that came after the group began. Positions beyond READS_MAX keep the result of an earlier refresh.
   */
  async updatePositions(positions: readonly GroupPosition[]): Promise<void> {
    const unread = positions.filter(({ next, end }) => next < end);
    const nextCache = new Map<string, FoundRecord>();
    let reads = 0;
    const first = this.#first;
    for (let n = 0; n < unread.length; n++) {
      const at = (first + n) % unread.length;
      const position = unread[at];
      if (position === undefined) continue;
      const { topicId, index } = position.partition;
      const key = `${topicId}/${index}/${position.beganMs}/${position.group}`;
      let found = this.#cache.get(key);
      const stillValid = found !== undefined && isValidFor(found, position) ? found : null;
      // No read is needed if the cached record is final, or if the last search found nothing and the partition has not grown since.
      const isKnown = stillValid !== null && (stillValid.isFinal || stillValid.unreadOffset >= position.end);
      if (!isKnown && reads < READS_MAX) {
        reads++;
        found = await this.#find(position, stillValid?.unreadOffset ?? position.next);
        this.#first = at + 1;
      }
      if (found === undefined) {
        if (position.beganMs !== undefined) position.next = position.end;
        continue;
      }
      nextCache.set(key, found);
      if (isValidFor(found, position) && found.unreadOffset >= position.end) position.next = position.end;
      else {
        position.unreadSinceMs = found.sinceMs;
        if (position.beganMs !== undefined) position.next = Math.max(position.next, found.unreadOffset);
      }
    }
    this.#cache = nextCache;
  }

  /** @param from the offset at which to start: it is known that there is no readable record between the group's position and this offset */
  async #find({ partition, beganMs, next, end }: GroupPosition, from: number): Promise<FoundRecord | undefined> {
    try {
      const stableOffset = partition.lastStableOffset;
      const noLeaderEpoch = -1;
      const none = { next, unreadOffset: end, sinceMs: null, isFinal: false };
      const first =
        beganMs === undefined ? from : (await listOffset(partition, beganMs, noLeaderEpoch, "read_uncommitted", this.#host)).offset;
      if (first < 0) return none;
      const { offset, timestamp } = await recordAt(partition, Math.max(from, first), noLeaderEpoch, "read_committed", this.#host);
      if (offset < 0) return none;
      return { next, unreadOffset: offset, sinceMs: timestamp < 0 ? null : timestamp, isFinal: offset < stableOffset };
    } catch {
      // The partition may have another leader by now, or be damaged. Other metrics report both.
      return beganMs === undefined ? { next, unreadOffset: from, sinceMs: null, isFinal: false } : undefined;
    }
  }
}

/** Whether a record that was found earlier is still the first unread one: the group has not read past it. */
function isValidFor({ next, unreadOffset }: FoundRecord, position: GroupPosition): boolean {
  return next <= position.next && position.next <= unreadOffset;
}
