import { type Clock, delay } from "@ottla/runtime";

/** A step that has neither failed nor succeeded for this long counts as stalled. */
const STALLED_AFTER_MS = 1_000;
const POLL_MS = 250;

/** The codecs' steps of one send. */
interface Steps {
  /** The last retriable error; null if there was none. */
  readonly lastError: unknown;
}

/** The sends of one client that wait for a codec, as when the registry is down. A callback that fails meanwhile says nothing about its record. */
export class StalledSends {
  readonly #clock: Clock;
  /** When each began. */
  readonly #running = new Map<Steps, number>();
  #endedStalls = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The present moment, for {@link anySince}. */
  get mark(): number {
    return this.#endedStalls;
  }

  begin(steps: Steps): void {
    this.#running.set(steps, this.#clock.monotonicMs());
  }

  /** @param isAbandoned whether the send has timed out or was aborted */
  end(steps: Steps, isAbandoned: boolean): void {
    if (steps.lastError !== null || (isAbandoned && this.isStalled(steps))) this.#endedStalls++;
    this.#running.delete(steps);
  }

  /** Whether a send is stalled now, or was after the mark. */
  anySince(mark: number): boolean {
    return this.#endedStalls > mark || [...this.#running.keys()].some((steps) => this.isStalled(steps));
  }

  /** Resolves once no send is stalled, or the signal has aborted. An earlier retry would queue its sends a second time. */
  async waitUntilNone(signal: AbortSignal): Promise<void> {
    do await delay(this.#clock, POLL_MS, signal).catch(() => {});
    while (!signal.aborted && this.anySince(this.mark));
  }

  isStalled(steps: Steps): boolean {
    return steps.lastError !== null || this.#clock.monotonicMs() - (this.#running.get(steps) ?? Infinity) >= STALLED_AFTER_MS;
  }
}
