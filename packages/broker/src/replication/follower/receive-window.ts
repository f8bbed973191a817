import type { Follower } from "../../partition/follower/follower.ts";

/** Limit on the bytes that were received and not yet written. Above it no data frame is acknowledged. */
const UNWRITTEN_MAX_BYTES = 8 << 20;
/** From this size on, a frame suggests that the leader has more to send. */
const BULK_FRAME_BYTES = 64 << 10;
/** A leader from this round trip on measures its link by the acknowledgements, so none is held back to save a message. */
const DISTANT_ROUND_TRIP_MS = 5;

/**
 * Flow control for the data from one leader. The follower acknowledges data frames only while its disk keeps up, and the leader sends only
 * a few frames beyond the acknowledged ones.
 */
export class ReceiveWindow {
  /** The partitions that may have unwritten data. */
  readonly #writing = new Set<Follower>();
  #framesReceived = 0;
  #framesAcknowledged = 0;
  #isLastFrameUrgent = false;

  /** Whether the leader may be waiting for a report before it sends more. After a single small frame it still has room for another. */
  get leaderMayBeBlocked(): boolean {
    return this.#framesReceived - this.#framesAcknowledged > 1 || this.#isLastFrameUrgent;
  }

  /** Call this when a replication session with the leader begins: frames are counted per session. */
  beginSession(): void {
    this.#framesReceived = this.#framesAcknowledged = 0;
    this.#isLastFrameUrgent = false;
  }

  frameReceived(bytes: number, roundTripMs: number): void {
    this.#isLastFrameUrgent = bytes >= BULK_FRAME_BYTES || roundTripMs >= DISTANT_ROUND_TRIP_MS;
    this.#framesReceived++;
  }

  /** Call this when a partition has received data that it must write. */
  add(follower: Follower): void {
    this.#writing.add(follower);
  }

  /** Forgets a partition: its unwritten data do not count any more. */
  delete(follower: Follower): void {
    this.#writing.delete(follower);
  }

  /** Acknowledges all received frames, unless too many bytes are unwritten.
   * @returns in `framesTaken` the number of acknowledged frames, and in `hasAdvanced` whether it is higher than at the last call */
  acknowledge(): { readonly framesTaken: number; readonly hasAdvanced: boolean } {
    const hasAdvanced = this.#framesAcknowledged < this.#framesReceived && this.#hasRoom();
    if (hasAdvanced) this.#framesAcknowledged = this.#framesReceived;
    return { framesTaken: this.#framesAcknowledged, hasAdvanced };
  }

  /** Whether the unwritten bytes are within the limit. */
  #hasRoom(): boolean {
    let bytes = 0;
    for (const follower of this.#writing) {
      const { pendingBytes } = follower;
      if (pendingBytes === 0) this.#writing.delete(follower);
      bytes += pendingBytes;
    }
    return bytes <= UNWRITTEN_MAX_BYTES;
  }
}
