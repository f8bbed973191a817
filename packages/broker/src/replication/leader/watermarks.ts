import type { Clock, Session, Timer } from "@ottla/host";
import { encodeFrame } from "../frames.ts";
import type { Attachment } from "./attachment.ts";

/** How long a high watermark waits for those of other partitions, to be sent in one frame with them. */
const GATHER_MS = 40;

/** Sends a follower the high watermarks and log starts that have moved and were not sent together with data. */
export class WatermarkSender {
  readonly #clock: Clock;
  readonly #session: Session;
  /** The partitions whose high watermark or log start has moved since the last frame. */
  readonly #moved = new Set<Attachment>();
  #timer: Timer | null = null;
  #isSending = false;

  constructor(clock: Clock, session: Session) {
    this.#clock = clock;
    this.#session = session;
  }

  /** Called when the partition's high watermark or log start has moved. Schedules a frame. */
  onMoved(attachment: Attachment): void {
    this.#moved.add(attachment);
    if (attachment.hasUnsentLogStart || attachment.hasConsumers) {
      // The frame is sent at once, because a DeleteRecords request or a consumer at the follower is waiting.
      this.#timer?.cancel();
      this.#timer = this.#clock.soon(() => this.#send());
    } else this.#timer ??= this.#clock.after(GATHER_MS, () => this.#send());
  }

  /** Called when the partition is no longer sent to this follower. */
  forget(attachment: Attachment): void {
    this.#moved.delete(attachment);
  }

  end(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#moved.clear();
  }

  #send(): void {
    this.#timer = null;
    if (this.#isSending) {
      // The last frame is still being sent, because the follower does not read.
      this.#timer = this.#clock.after(GATHER_MS, () => this.#send());
      return;
    }
    const partitions = [...this.#moved].flatMap((attachment) => attachment.takeUnsentWatermark() ?? []);
    this.#moved.clear();
    if (partitions.length === 0) return;
    this.#isSending = true;
    this.#session
      .send(encodeFrame("watermarks", { partitions }))
      .catch(() => {})
      .finally(() => (this.#isSending = false));
  }
}
