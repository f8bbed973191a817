import { onAbort } from "@ottla/host";

/**
 * A counting semaphore over an amount that requests share: bytes of memory, or slots. When too little is left, requests wait in FIFO order.
 * A request for more than the limit waits until it gets the whole limit.
 */
export class Budget {
  readonly limit: number;
  #used = 0;
  #waiting: { readonly amount: number; readonly resolve: () => void }[] = [];

  constructor(limit: number) {
    this.limit = limit;
  }

  get used(): number {
    return this.#used;
  }

  /** The most that a request can take without waiting. */
  get free(): number {
    return this.contended ? 0 : Math.max(0, this.limit - this.#used);
  }

  /** Whether any request is waiting for the budget. */
  get contended(): boolean {
    return this.#waiting.length > 0;
  }

  /** Takes the amount if enough is left and no other request is waiting.
   * @returns what was taken and must be given back; null if nothing was */
  tryTake(amount: number): number | null {
    const taken = Math.min(amount, this.limit);
    if (this.#waiting.length > 0 || this.#used + taken > this.limit) return null;
    this.#used += taken;
    return taken;
  }

  /**
   * Takes the amount at once, even beyond the limit. For callers that already hold a part of the budget: two such callers would deadlock if
   * both waited.
   * @returns what was taken and must be given back
   */
  overdraw(amount: number): number {
    const taken = Math.min(amount, this.limit);
    this.#used += taken;
    return taken;
  }

  /** Waits until enough is left, then takes the amount.
   * @returns what was taken and must be given back
   * @throws the signal's reason */
  async take(amount: number, signal: AbortSignal): Promise<number> {
    const taken = this.tryTake(amount);
    if (taken !== null) return taken;
    const wanted = Math.min(amount, this.limit);
    await new Promise<void>((resolve, reject) => {
      if (signal.aborted) return reject(signal.reason);
      const abort = (): void => {
        this.#waiting = this.#waiting.filter((each) => each !== entry);
        this.#grantToWaiters();
        reject(signal.reason);
      };
      const entry = { amount: wanted, resolve: () => (stopListening(), resolve()) };
      const stopListening = onAbort(signal, abort);
      this.#waiting.push(entry);
    });
    return wanted;
  }

  /** Gives back an amount that was taken. */
  give(amount: number): void {
    this.#used -= amount;
    this.#grantToWaiters();
  }

  #grantToWaiters(): void {
    while (this.#waiting[0] !== undefined && this.#used + this.#waiting[0].amount <= this.limit) {
      const next = this.#waiting.shift();
      if (next === undefined) return;
      this.#used += next.amount;
      next.resolve();
    }
  }
}
