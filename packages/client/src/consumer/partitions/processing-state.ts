/**
 * Tracks whether the reader (the application's loop or `run` callback) is processing records of one partition. A rebalance releases the
 * partition only once it is idle.
 */
export class ProcessingState {
  /** How many records or batches the reader is processing. */
  #running = 0;
  #overtaken = false;
  readonly #waitingForIdle: (() => void)[] = [];

  /** Whether the reader is processing records, or an overtaken record (see {@link overtaken}) is still unfinished. */
  get isActive(): boolean {
    return this.#running > 0 || this.#overtaken;
  }

  /**
   * Set by a `run` with concurrency while a record is unfinished although delivery has moved past it, for example to records with other
   * keys.
   */
  set overtaken(overtaken: boolean) {
    this.#overtaken = overtaken;
    this.#checkIdle();
  }

  /** Called when the reader gets a record or a batch. */
  began(): void {
    this.#running++;
  }

  /** Called when the reader has processed a record or a batch, or has failed. */
  ended(): void {
    this.#running--;
    this.#checkIdle();
  }

  /** Resolves once no record is being processed. */
  async idle(): Promise<void> {
    if (this.isActive) await new Promise<void>((resolve) => this.#waitingForIdle.push(resolve));
  }

  #checkIdle(): void {
    if (this.#waitingForIdle.length > 0 && !this.isActive) for (const resolve of this.#waitingForIdle.splice(0)) resolve();
  }
}
