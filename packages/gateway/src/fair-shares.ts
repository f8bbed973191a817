import type { Caller } from "./callers.ts";

/** For each five units that a user takes, one must stay free for other users. */
const TAKEN_PER_FREE = 5;

/** Whose share the requests of a caller count against. Anonymous callers have a share for each address. */
export function ownerOf({ user, key }: Pick<Caller, "user" | "key">): string {
  return user ?? key;
}

/**
 * Divides a resource between users, so that none of them can use it up, however long a quota or a slow link makes its requests last. There
 * is a fifth more than one user's limit, and each user may have five sixths of what the others leave. A user who is alone gets the whole
 * limit, and users who compete for more end up with equal shares.
 */
export class FairShares {
  /** The most requests, or bytes, that one user can hold at a time. */
  readonly limit: number;
  readonly #byOwner = new Map<string, number>();
  #total = 0;

  constructor(limit: number) {
    this.limit = limit;
  }

  /** How many users hold a part of the limit now. */
  get owners(): number {
    return this.#byOwner.size;
  }

  of(owner: string): number {
    return this.#byOwner.get(owner) ?? 0;
  }

  hasRoom(owner: string, amount: number): boolean {
    const own = this.of(owner);
    return own + amount <= this.limit - ((this.#total - own) * TAKEN_PER_FREE) / (TAKEN_PER_FREE + 1);
  }

  /** @param amount negative to give some back */
  add(owner: string, amount: number): void {
    const own = this.of(owner) + amount;
    if (own === 0) this.#byOwner.delete(owner);
    else this.#byOwner.set(owner, own);
    this.#total += amount;
  }

  /** Counts an amount until the result is disposed. */
  hold(owner: string, amount: number): Disposable {
    this.add(owner, amount);
    // V8 is slow to name a function after a computed key.
    const release = (): void => this.add(owner, -amount);
    return { [Symbol.dispose]: release };
  }
}
