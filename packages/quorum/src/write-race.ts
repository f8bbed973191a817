/** A leader that takes less than this for a write is never slow. */
const SLOW_WRITE_MS = 250;
/** A leader hands over when one write has been slow for this long, or when each write since one that began this long ago has been. */
const SLOW_FOR_MS = 1000;
/** On equal disks a write can take twice as long as elsewhere, because it waits for the sync before it. */
const SLOWER_BY = 3;

interface Write {
  readonly lastIndex: number;
  readonly sinceMs: number;
  /** How long the fastest other voter took to store it; null until one has. */
  othersMs: number | null;
  isSlow: boolean;
}

/** Compares a leader's writes with those of the other voters. If all are slow, a new leader would only add a slow election. */
export class WriteRace {
  /** The leader's writes that were not on its disk at the last check. */
  #writes: Write[] = [];
  /** When the first of the latest slow writes began; null after one that was not slow. */
  #slowSinceMs: number | null = null;

  onWrite(lastIndex: number, nowMs: number): void {
    this.#writes.push({ lastIndex, sinceMs: nowMs, othersMs: null, isSlow: false });
  }

  /** @param stored the last index on the leader's disk, and on that of any other voter
   * @returns the times of a write for which the leader is much slower */
  check(stored: { own: number; others: number }, nowMs: number): { ownMs: number; othersMs: number } | null {
    if (this.#writes.some(({ lastIndex, isSlow }) => lastIndex <= stored.own && !isSlow)) this.#slowSinceMs = null;
    this.#writes = this.#writes.filter(({ lastIndex }) => lastIndex > stored.own);
    for (const write of this.#writes) {
      if (write.lastIndex > stored.others) break;
      const ownMs = Math.round(nowMs - write.sinceMs);
      write.othersMs ??= ownMs;
      write.isSlow = ownMs >= Math.max(SLOW_WRITE_MS, SLOWER_BY * write.othersMs);
      if (!write.isSlow) continue;
      this.#slowSinceMs ??= write.sinceMs;
      if (nowMs - this.#slowSinceMs >= SLOW_FOR_MS) return { ownMs, othersMs: write.othersMs };
    }
    return null;
  }

  get isEmpty(): boolean {
    return this.#writes.length === 0;
  }

  clear(): void {
    this.#writes.length = 0;
    this.#slowSinceMs = null;
  }
}
