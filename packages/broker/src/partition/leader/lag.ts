/** How long ago a follower last held everything up to an offset that keeps rising, such as the end of the leader's log. */
export class Lag {
  /** The rising offset at the time `#targetAtMs`. Once the follower holds it, the follower is caught up as of that time. */
  #targetOffset: number;
  #targetAtMs: number;
  /** The latest time for which the follower is known to be caught up, like Kafka's lastCaughtUpTimeMs. */
  #caughtUpMs: number;
  #isBehind = true;

  constructor(endOffset: number, nowMs: number) {
    this.#targetOffset = endOffset;
    this.#targetAtMs = this.#caughtUpMs = nowMs;
  }

  /** Whether the follower lacks records, so that its lag grows with time. */
  get isBehind(): boolean {
    return this.#isBehind;
  }

  /** @param held the offset up to which the follower has stored the log as durably as the flush policy requires */
  update(held: number, endOffset: number, nowMs: number): void {
    if (held >= endOffset) {
      this.#isBehind = false;
      return;
    }
    if (!this.#isBehind) return this.onEndMoved(endOffset, nowMs);
    // Under constant writes a follower may never reach the end. Reaching the target proves that it is caught up as of the time when the
    // target was set.
    if (held < this.#targetOffset) return;
    this.#caughtUpMs = this.#targetAtMs;
    this.#targetOffset = endOffset;
    this.#targetAtMs = nowMs;
  }

  onEndMoved(endOffset: number, nowMs: number): void {
    if (this.#isBehind) return;
    this.#isBehind = true;
    this.#targetOffset = endOffset;
    this.#targetAtMs = this.#caughtUpMs = nowMs;
  }

  ms(nowMs: number): number {
    return this.#isBehind ? nowMs - this.#caughtUpMs : 0;
  }
}
