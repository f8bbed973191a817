/**
 * A share consumer's RELEASE acknowledgement normally names the id of the record lock that it ends. Older brokers give their locks no ids,
 * so a release to them is "unnamed". If it reaches the broker after this consumer has acquired the record again, it ends the new lock, and
 * another member gets the record while this consumer processes it. This class lets a fetch find out whether that may have happened.
 */
export class UnnamedReleases {
  /** By broker id, a promise that resolves when all unnamed releases so far have succeeded or finally failed. */
  readonly #settled = new Map<number, Promise<void>>();
  /** By broker id, how many requests with an unnamed release have failed. They are retried, although the broker may have applied them. */
  readonly #failures = new Map<number, number>();

  add(node: number, settled: Promise<unknown>): void {
    const all = Promise.all([this.#settled.get(node), settled]).then(() => {});
    this.#settled.set(node, all);
  }

  onRequestFailed(node: number): void {
    this.#failures.set(node, (this.#failures.get(node) ?? 0) + 1);
  }

  /**
   * Waits until the unnamed releases for this broker need no more retries, and returns how many of their requests have failed so far. Call
   * this before and after a fetch. If the two numbers differ, a retried release may have unlocked records that the fetch has acquired.
   */
  async failuresWhenSettled(node: number): Promise<number> {
    await this.#settled.get(node);
    return this.#failures.get(node) ?? 0;
  }
}
