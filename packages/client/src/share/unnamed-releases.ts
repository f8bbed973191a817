/**
 * Tracks the releases that name no lock, because their broker is older and gives its locks no ids. If such a release reaches the broker
 * after a fetch has acquired the record again, it ends the new lock, and another member gets the record while this one processes it.
 */
export class UnnamedReleases {
  /** By broker id, resolves when all such releases so far have succeeded or failed. */
  readonly #settled = new Map<number, Promise<void>>();
  /** By broker id, how many requests with such a release have failed. The broker may have applied them anyway. */
  readonly #failures = new Map<number, number>();

  add(node: number, settled: Promise<unknown>): void {
    const all = Promise.all([this.#settled.get(node), settled]).then(() => {});
    this.#settled.set(node, all);
  }

  onRequestFailed(node: number): void {
    this.#failures.set(node, (this.#failures.get(node) ?? 0) + 1);
  }

  /**
   * Waits until no earlier release can be sent to the broker again, and returns the number of its failed requests. Call this before and
   * after a fetch. If the numbers differ, a retry may have ended locks that the fetch has taken.
   */
  async failuresWhenSettled(node: number): Promise<number> {
    await this.#settled.get(node);
    return this.#failures.get(node) ?? 0;
  }
}
