import type { OutgoingRecord } from "@ottla/client";
import { AdaptiveWindow, type Clock, type Transfer } from "@ottla/host";

/** Reading the input pauses while this many records or bytes are sent and not yet acknowledged. */
const MAX_RECORDS = 20_000;
const MAX_BYTES = 64 * 1024 * 1024;
/** This much may always be in flight. It crosses the slowest supported link in a few seconds. */
const MIN_BYTES = 256 * 1024;
/** Beyond that, reading pauses once the records in flight may take this long, which is well within a delivery timeout. */
const MAX_TRANSFER_MS = 10_000;
/** Records that linger look like a slow link. The limit allows this many lingers more, so that the records in flight can still multiply. */
const ALLOWED_LINGERS = 12;
/** The memory that a header takes besides its text. */
const HEADER_BYTES = 200;

/** About how much memory a record takes while it is in flight. */
export function memoryOf({ key, value, headers }: OutgoingRecord): number {
  let bytes = (key?.length ?? 0) + (value?.length ?? 0);
  if (Array.isArray(headers))
    for (const [name, content] of headers as readonly (readonly [string, string | Uint8Array | null])[])
      bytes += HEADER_BYTES + name.length + (content?.length ?? 0);
  return bytes;
}

/** Counts unacknowledged records, so that a fast input neither fills the memory nor expires in the buffer behind a slow link. */
export class InFlight {
  readonly #clock: Clock;
  readonly #window = new AdaptiveWindow({ maxBytes: MAX_BYTES });
  readonly #maxTransferMs: number;
  #records = 0;
  #wake = (): void => {};

  constructor(clock: Clock, { lingerMs = 0 } = {}) {
    this.#clock = clock;
    this.#maxTransferMs = MAX_TRANSFER_MS + ALLOWED_LINGERS * lingerMs;
  }

  /** @returns the value to pass to `settle` */
  add(record: OutgoingRecord): Transfer {
    this.#records += 1;
    return this.#window.begin(memoryOf(record), this.#clock.monotonicMs());
  }

  /** Called when a record was acknowledged or has failed. */
  settle(transfer: Transfer): void {
    this.#records -= 1;
    this.#window.complete(transfer, this.#clock.monotonicMs());
    this.#wake();
  }

  /** Resolves once another record may be sent.
   * @param inputs how many inputs of this process share the limits */
  async waitForRoom(inputs = 1): Promise<void> {
    while (this.#isFull(inputs)) await this.#settled();
  }

  /** Resolves once every record is acknowledged or has failed. */
  async waitUntilEmpty(): Promise<void> {
    while (this.#records > 0) await this.#settled();
  }

  #isFull(inputs: number): boolean {
    const bytes = this.#window.inFlightBytes;
    if (this.#records >= MAX_RECORDS / inputs || bytes >= MAX_BYTES / inputs) return true;
    return bytes >= MIN_BYTES && this.#window.transferMs(bytes) >= this.#maxTransferMs;
  }

  #settled(): Promise<void> {
    return new Promise((resolve) => (this.#wake = resolve));
  }
}
