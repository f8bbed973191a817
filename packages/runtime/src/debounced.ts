import type { Clock } from "./clock.ts";

/** Reports a text once it has stayed the same for `minStableMs`: for states that may look wrong for a moment, such as during a restart. */
export class Debounced {
  readonly #clock: Clock;
  readonly #minStableMs: number;
  #pending: { readonly text: string; readonly sinceMs: number } | null = null;

  constructor(clock: Clock, minStableMs: number) {
    this.#clock = clock;
    this.#minStableMs = minStableMs;
  }

  /** @param text the present text, null for none
   * @returns the text if it has been the same for at least `minStableMs`, else null */
  update(text: string | null): string | null {
    const nowMs = this.#clock.monotonicMs();
    if (text === null) this.#pending = null;
    else if (this.#pending?.text !== text) this.#pending = { text, sinceMs: nowMs };
    return this.#pending !== null && nowMs - this.#pending.sinceMs >= this.#minStableMs ? this.#pending.text : null;
  }
}
