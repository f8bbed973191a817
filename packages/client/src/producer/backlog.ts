/** The backlog is late once its oldest call has waited this long. */
export const LATE_AFTER_MS = 2_000;

/**
 * Counts the `send` and `sendAll` calls that wait for room in the buffer, for metadata or for a codec, and limits their memory.
 *
 * A burst of any size may wait, because the program made it before the cluster could show that it does not keep up. Once the backlog is
 * late, it may exceed its largest burst only by `maxGrowthBytes`. So callers that await their sends stay within the limit, while a service
 * that gains a caller with each request reaches it.
 */
export class Backlog {
  readonly #maxGrowthBytes: number;
  #calls = 0;
  #bytes = 0;
  #burstBytes = 0;
  #isLate = false;
  /** Whether the code that is running now has added a call, and has not awaited anything since. */
  #isInBurst = false;

  constructor(maxGrowthBytes: number) {
    this.#maxGrowthBytes = maxGrowthBytes;
  }

  get calls(): number {
    return this.#calls;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** The sends of a synchronous loop are accepted or rejected together, like one `sendAll`. */
  get isFull(): boolean {
    return !this.#isInBurst && this.#bytes > this.#burstBytes + this.#maxGrowthBytes;
  }

  /** Called from a timer, so that a synchronous loop of sends is one burst however long it runs. */
  setLate(isLate: boolean): void {
    this.#isLate = isLate;
  }

  add(bytes: number): void {
    const wasFull = this.isFull;
    this.#calls++;
    this.#bytes += bytes;
    if (!this.#isLate) this.#burstBytes = Math.max(this.#burstBytes, this.#bytes);
    else if (!this.#isInBurst && !wasFull) {
      this.#isInBurst = true;
      void Promise.resolve().then(() => (this.#isInBurst = false));
    }
  }

  remove(bytes: number): void {
    this.#bytes -= bytes;
    if (--this.#calls > 0) return;
    this.#burstBytes = 0;
    this.#isLate = false;
  }
}
