import { type Clock, Fifo, type Session, type Timer } from "@ottla/host";
import { encodeFrame } from "../frames.ts";
import type { Attachment, AttachmentOwner, FramePiece } from "./attachment.ts";
import type { CatchUpLimits } from "./catch-up-limits.ts";
import { WatermarkSender } from "./watermarks.ts";

const FRAME_BYTES = 1 << 20;
/**
 * Limit on the data frames that the follower has not acknowledged. While the limit is reached, small batches accumulate for the next frame.
 */
const FRAMES_IN_FLIGHT = 2;
/**
 * Limit on concurrent disk reads for one follower, each of up to one frame. It limits the load that a lagging follower puts on its leader.
 */
const CONCURRENT_READS_MAX = 2;

/** A throttled partition waits for at most this long before its rate is checked again, because the rate may have changed. */
const THROTTLED_MAX_MS = 1000;

export interface SenderOptions {
  readonly session: Session;
  /** The replication throttles and reassignment rates that apply to this follower. */
  readonly limits: CatchUpLimits;
  readonly clock: Clock;
  /** Whether the partition is still being sent to the follower. */
  isAttached(attachment: Attachment): boolean;
  /** Called when the leadership of the partition is over. */
  onLeadershipEnded(attachment: Attachment): void;
  /** Called when the next records of the partition cannot be read. */
  onReadFailure(attachment: Attachment, error: unknown): void;
}

/** Sends data frames to one follower. A frame combines the records of all partitions that have some and fit, in round-robin order. */
export class Sender implements AttachmentOwner {
  readonly #options: SenderOptions;
  /** Sends the high watermarks and log start offsets that have moved and were not sent together with data. */
  readonly #watermarks: WatermarkSender;
  /** The partitions that may have something to send. */
  #queue: Attachment[] = [];
  /** The partitions that wait for their turn to read from the disk. They are kept apart, or each finished read would go through them all. */
  readonly #waitingToRead = new Fifo<Attachment>();
  readonly #throttled = new Set<Attachment>();
  #sendTimer: Timer | null = null;
  #throttleTimer: Timer | null = null;
  #framesSent = 0;
  #framesAcknowledged = 0;
  #reads = 0;
  #ended = false;

  constructor(options: SenderOptions) {
    this.#options = options;
    this.#watermarks = new WatermarkSender(options.clock, options.session);
  }

  get framesSent(): number {
    return this.#framesSent;
  }

  /** Stops sending for good. */
  end(): void {
    this.#ended = true;
    this.#sendTimer?.cancel();
    this.#throttleTimer?.cancel();
    this.#watermarks.end();
    this.#queue = [];
  }

  /** Queues a partition that may have something to send. */
  onReadyToSend(attachment: Attachment): void {
    if (attachment.queued || this.#ended) return;
    attachment.queued = true;
    this.#queue.push(attachment);
    this.#sendSoon();
  }

  /** Called by an attachment when the high watermark or the log start offset of its partition has moved. */
  onWatermarksMoved(attachment: Attachment): void {
    this.#watermarks.onMoved(attachment);
  }

  /** Called by an attachment when this broker's leadership of its partition is over. */
  onLeadershipEnded(attachment: Attachment): void {
    this.#options.onLeadershipEnded(attachment);
  }

  /** Call this when a partition is no longer sent. */
  onDetached(attachment: Attachment): void {
    this.#throttled.delete(attachment);
    this.#watermarks.forget(attachment);
  }

  /**
   * Call this when the follower acknowledges data frames. The count is cumulative, and the follower raises it when it has memory for more.
   */
  onFramesAcknowledged(frames: number): void {
    this.#framesAcknowledged = Math.max(this.#framesAcknowledged, frames);
    this.#sendFrames();
  }

  /** Defers sending, so that everything that becomes ready in one turn of the event loop is sent together. */
  #sendSoon(): void {
    this.#sendTimer ??= this.#options.clock.soon(() => {
      this.#sendTimer = null;
      this.#sendFrames();
    });
  }

  /** Sends data frames as long as there is something to send and fewer than `FRAMES_IN_FLIGHT` are unacknowledged. */
  #sendFrames(): void {
    while (!this.#ended && this.#framesSent - this.#framesAcknowledged < FRAMES_IN_FLIGHT) {
      const pieces = this.#gather();
      if (pieces.length === 0) return;
      this.#framesSent++;
      const bodies: Uint8Array[] = [];
      for (const piece of pieces) for (const body of piece.bodies) bodies.push(body);
      const frame = encodeFrame("data", { parts: pieces.map(({ part }) => part) }, bodies);
      // A failed send is ignored: the read loop notices that the session has ended.
      this.#options.session.send(frame).catch(() => {});
    }
  }

  /** Collects the data for one frame from the queued partitions, in round-robin order. */
  #gather(): FramePiece[] {
    const pieces: FramePiece[] = [];
    let room = FRAME_BYTES;
    const toRequeue: Attachment[] = [];
    while (room > 0) {
      const attachment = (this.#reads < CONCURRENT_READS_MAX ? this.#waitingToRead.shift() : undefined) ?? this.#queue.shift();
      if (attachment === undefined) break;
      if (!this.#options.isAttached(attachment)) continue;
      if (this.#deferIfThrottled(attachment)) {
        attachment.queued = false;
        continue;
      }
      const isFrameEmpty = pieces.length === 0;
      // A string instead of a piece says why there is none. "later": the records do not fit into the rest of this frame.
      // "read": they must first be read from the disk. "nothing": the partition has nothing to send now.
      const taken = attachment.takePiece(room, isFrameEmpty);
      if (taken === "later") {
        // This partition comes first in the next frame.
        this.#queue.unshift(attachment);
        break;
      }
      if (taken === "read" && this.#reads >= CONCURRENT_READS_MAX) {
        this.#waitingToRead.push(attachment);
        continue;
      }
      attachment.queued = false;
      if (taken === "read") void this.#read(attachment);
      if (typeof taken === "string") continue;
      pieces.push(taken);
      room -= taken.part.sizeBytes;
      attachment.leader.replica.metrics.recordReplicationOut(taken.part.sizeBytes);
      this.#options.limits.charge(attachment.leader, taken.part.sizeBytes);
      if (attachment.hasMore) {
        attachment.queued = true;
        toRequeue.push(attachment);
      }
    }
    this.#queue.push(...toRequeue);
    return pieces;
  }

  async #read(attachment: Attachment): Promise<void> {
    this.#reads++;
    try {
      await attachment.readFromDisk(FRAME_BYTES);
    } catch (error) {
      if (!this.#ended && this.#options.isAttached(attachment)) this.#options.onReadFailure(attachment, error);
    } finally {
      this.#reads--;
      // Send again even if this partition was detached meanwhile: other partitions may be waiting for their turn to read.
      if (this.#options.isAttached(attachment)) this.onReadyToSend(attachment);
      if (!this.#ended) this.#sendSoon();
    }
  }

  /** Returns whether the partition is over its rate limit. If so, sets it aside until a timer queues it again. */
  #deferIfThrottled(attachment: Attachment): boolean {
    const waitMs = this.#options.limits.waitMs(attachment.leader);
    if (waitMs <= 0) return false;
    this.#throttled.add(attachment);
    this.#throttleTimer ??= this.#options.clock.after(Math.min(waitMs, THROTTLED_MAX_MS), () => {
      this.#throttleTimer = null;
      const waiting = [...this.#throttled];
      this.#throttled.clear();
      for (const each of waiting) if (each.hasMore && this.#options.isAttached(each)) this.onReadyToSend(each);
    });
    return true;
  }
}
