/** Reading the input pauses while this many records or bytes are sent and not yet acknowledged. */
const MAX_RECORDS = 20_000;
const MAX_BYTES = 64 * 1024 * 1024;

/** Counts unacknowledged records, so that a fast input does not fill the memory. */
export class InFlight {
  #records = 0;
  #bytes = 0;
  #wake = (): void => {};

  add(bytes: number): void {
    this.#records += 1;
    this.#bytes += bytes;
  }

  /** Called when a record was acknowledged or has failed. */
  settle(bytes: number): void {
    this.#records -= 1;
    this.#bytes -= bytes;
    this.#wake();
  }

  /** Resolves once another record may be sent. */
  async waitForRoom(): Promise<void> {
    while (this.#records >= MAX_RECORDS || this.#bytes >= MAX_BYTES) await this.#settled();
  }

  /** Resolves once every record is acknowledged or has failed. */
  async waitUntilEmpty(): Promise<void> {
    while (this.#records > 0) await this.#settled();
  }

  #settled(): Promise<void> {
    return new Promise((resolve) => (this.#wake = resolve));
  }
}
