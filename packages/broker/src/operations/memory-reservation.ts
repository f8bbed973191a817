import type { Budget } from "../budget.ts";

/** Memory that is reserved for one response in several budgets (memory pools): the client's own, and the one shared by all clients. */
export class MemoryReservation {
  static readonly none = new MemoryReservation([]);
  readonly #shares: { readonly budget: Budget; held: number }[];

  private constructor(shares: { budget: Budget; held: number }[]) {
    this.#shares = shares;
  }

  /** Reserves memory even if that exceeds the budgets, for a response that is larger than what was reserved for it. */
  static overdraw(budgets: readonly Budget[], bytes: number): MemoryReservation {
    return new MemoryReservation(budgets.map((budget) => ({ budget, held: budget.overdraw(bytes) })));
  }

  /**
   * Reserves memory in one budget after the other, and waits if a budget has too little left. The client's own budget must come first, so
   * that a client that waits for its own budget does not hold memory of the shared one.
   */
  static take(budgets: readonly Budget[], bytes: number, signal: AbortSignal): MemoryReservation | Promise<MemoryReservation> {
    const reservation = new MemoryReservation([]);
    for (let i = 0; i < budgets.length; i++) {
      const budget = budgets[i];
      const held = budget?.tryTake(bytes) ?? null;
      if (budget === undefined || held === null) return reservation.#wait(budgets.slice(i), bytes, signal);
      reservation.#shares.push({ budget, held });
    }
    return reservation;
  }

  async #wait(budgets: readonly Budget[], bytes: number, signal: AbortSignal): Promise<MemoryReservation> {
    try {
      for (const budget of budgets) this.#shares.push({ budget, held: await budget.take(bytes, signal) });
      return this;
    } catch (error) {
      this.shrinkTo(0);
      throw error;
    }
  }

  /** Releases all but `bytes`. */
  shrinkTo(bytes: number): void {
    for (const share of this.#shares) {
      const kept = Math.min(share.held, bytes);
      share.budget.give(share.held - kept);
      share.held = kept;
    }
  }
}
