import { type Clock, coalescedTimer, type Timer } from "@ottla/host";

const TICK_MS = 1000;
/** After a standstill, this is enough time to read the requests that have piled up in a socket. */
const BACKLOG_MS = 2000;

/** Notices that the process has stood still, as in a paused virtual machine. Requests carry no time, so nothing else shows their age. */
export class StandstillWatch {
  readonly #clock: Clock;
  readonly #standstillMinMs: number;
  #ranAtMs = Infinity;
  #resumedAtMs = -Infinity;
  #timer: Timer | null = null;

  /** @param standstillMinMs a shorter pause does not count */
  constructor(clock: Clock, standstillMinMs: number) {
    this.#clock = clock;
    this.#standstillMinMs = standstillMinMs;
  }

  start(): void {
    this.#noteRunning();
    this.#timer = coalescedTimer(this.#clock, TICK_MS, () => this.start());
  }

  /** Whether a request that is read now may have waited in its socket during a standstill. */
  hasJustResumed(): boolean {
    // After a standstill, requests are read before the overdue timer runs.
    return this.#noteRunning() - this.#resumedAtMs < BACKLOG_MS;
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** @returns the time on the monotonic clock */
  #noteRunning(): number {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#ranAtMs > TICK_MS + this.#standstillMinMs) this.#resumedAtMs = nowMs;
    return (this.#ranAtMs = nowMs);
  }
}
