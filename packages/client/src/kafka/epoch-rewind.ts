import { MAX_STALE_MS } from "../transport/transport.ts";

/** A client that doubts its metadata asks the brokers in turn, so these responses do not all come from one that lags. */
const MIN_RESPONSES = 5;

/** Tells leader epochs of a topic that have begun again from those of a broker with outdated metadata. */
export class EpochRewind {
  readonly #highest = new Map<number, number>();
  /** The responses in a row that had a lower epoch. */
  #lower: { readonly sinceMs: number; count: number } | null = null;

  /** @param epochs the leader epoch of each partition in a metadata response; -1 if it is unknown */
  isShownBy(epochs: ReadonlyMap<number, number>, nowMs: number): boolean {
    let isLower = false;
    for (const [partition, epoch] of epochs) {
      if (epoch >= (this.#highest.get(partition) ?? -1)) this.#highest.set(partition, epoch);
      else if (epoch >= 0) isLower = true;
    }
    this.#lower = isLower ? (this.#lower ?? { sinceMs: nowMs, count: 0 }) : null;
    return this.#lower !== null && ++this.#lower.count >= MIN_RESPONSES && nowMs - this.#lower.sinceMs >= MAX_STALE_MS;
  }
}
