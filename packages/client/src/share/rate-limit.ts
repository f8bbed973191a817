import { type Clock, Fifo, type Timer } from "@ottla/runtime";
import { OptionError } from "../errors.ts";
import { rejectUnknownOptions, wholeNumberOption } from "../options.ts";

/** At most `max` callbacks start in any period of `durationMs`. */
export interface RateLimit {
  readonly max: number;
  readonly durationMs: number;
}

/** @throws OptionError */
export function rateLimitSetting(option: RateLimit | undefined): RateLimit | null {
  if (option === undefined) return null;
  if (option?.max === undefined || option.durationMs === undefined)
    throw new OptionError("rateLimit", "Cannot use this rateLimit: it needs max and durationMs, such as { max: 10, durationMs: 1000 }");
  rejectUnknownOptions("rateLimit", option, ["max", "durationMs"]);
  return {
    max: wholeNumberOption("rateLimit.max", option.max, 0, { min: 1, max: 1_000_000 }),
    durationMs: wholeNumberOption("rateLimit.durationMs", option.durationMs, 0, { min: 1, max: 86_400_000, unit: "ms" }),
  };
}

/** A sliding window. A fixed one, or a token bucket, would let twice the limit through around its edge. */
export class RateWindow {
  readonly #clock: Clock;
  readonly #limit: RateLimit;
  readonly #onAvailable: () => void;
  /** When each start leaves the window. */
  readonly #expiriesMs = new Fifo<number>();
  #timer: Timer | null = null;

  constructor(clock: Clock, limit: RateLimit, onAvailable: () => void) {
    this.#clock = clock;
    this.#limit = limit;
    this.#onAvailable = onAvailable;
  }

  get available(): number {
    return this.#limit.max - this.#expiriesMs.length;
  }

  countStart(): void {
    this.#expiriesMs.push(this.#clock.monotonicMs() + this.#limit.durationMs);
    this.#timer ??= this.#clock.after(this.#limit.durationMs, () => this.#expire());
  }

  close(): void {
    this.#timer?.cancel();
  }

  #expire(): void {
    const nowMs = this.#clock.monotonicMs();
    while ((this.#expiriesMs.first ?? Infinity) <= nowMs) this.#expiriesMs.shift();
    const nextMs = this.#expiriesMs.first;
    this.#timer = nextMs === undefined ? null : this.#clock.after(Math.ceil(nextMs - nowMs), () => this.#expire());
    this.#onAvailable();
  }
}
