import { type Clock, onAbort, type Timer } from "@ottla/runtime";

/** Below this many bytes, what is left of a transfer is a rounding error. */
const DONE_BYTES = 0.01;

interface Transfer {
  leftBytes: number;
  readonly bytesPerSecond: number;
  readonly finish: () => void;
}

/** One direction of a simulated link. Its transfers get equal shares of the bandwidth, as TCP connections do. */
export class SharedLink {
  readonly #clock: Clock;
  readonly #transfers = new Set<Transfer>();
  #updatedMs = 0;
  #timer: Timer | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves when the bytes have crossed the link, and rejects with the signal's reason. */
  carry(bytes: number, bytesPerSecond: number, signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      signal.throwIfAborted();
      const stopListening = onAbort(signal, () => {
        this.#update(() => this.#transfers.delete(transfer));
        reject(signal.reason);
      });
      const finish = (): void => {
        stopListening();
        resolve();
      };
      const transfer = { leftBytes: bytes, bytesPerSecond, finish };
      this.#update(() => this.#transfers.add(transfer));
    });
  }

  /** Credits the time since the last update, applies a change to the transfers, and waits for the next transfer to end. */
  #update(change?: () => void): void {
    const transfers = this.#transfers;
    const nowMs = this.#clock.monotonicMs();
    for (const each of transfers) each.leftBytes -= ((nowMs - this.#updatedMs) * each.bytesPerSecond) / 1000 / transfers.size;
    this.#updatedMs = nowMs;
    change?.();
    for (const each of transfers)
      if (each.leftBytes < DONE_BYTES) {
        transfers.delete(each);
        each.finish();
      }
    const nextMs = Math.min(...Array.from(transfers, (each) => (1000 * each.leftBytes * transfers.size) / each.bytesPerSecond));
    this.#timer?.cancel();
    this.#timer = transfers.size === 0 ? null : this.#clock.after(Math.ceil(nextMs), () => this.#update());
  }
}
