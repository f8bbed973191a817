import type { Clock, Logger, Metric, Timer } from "@ottla/host";
import { bounds, type BoundUsage, nearLimits } from "@ottla/metadata";

const CHECK_MS = 10_000;
/** A warning is repeated after this time, so that it is found in a recent part of the log. */
const REPEAT_MS = 3_600_000;

export interface BoundWatchOptions {
  readonly nodeId: number;
  readonly clock: Clock;
  readonly logger: Logger;
  usages(): BoundUsage[];
}

/** Logs a warning when something that grows nears its limit, and an error when it has reached it. */
export class BoundWatch {
  readonly #options: BoundWatchOptions;
  /** When each bound was last logged, by its name and the level. */
  readonly #loggedMs = new Map<string, number>();
  #timer: Timer;

  constructor(options: BoundWatchOptions) {
    this.#options = options;
    this.#timer = options.clock.after(CHECK_MS, () => this.#check());
  }

  close(): void {
    this.#timer.cancel();
  }

  samples(): Metric[] {
    const usages = this.#options.usages();
    const series = (name: string, help: string, field: "used" | "limit"): Metric => ({
      type: "gauge",
      name,
      help,
      values: usages.map((usage) => ({
        labels: { name: usage.name, harmless: String(bounds[usage.name].remedy === null) },
        value: usage[field],
      })),
    });
    return [
      series("ottla_limit_used", "How much there is of something that grows", "used"),
      series("ottla_limit_max", "The limit of ottla_limit_used", "limit"),
    ];
  }

  #check(): void {
    const { nodeId, clock, logger } = this.#options;
    const nowMs = clock.monotonicMs();
    for (const { name, used, limit, message } of nearLimits(this.#options.usages(), nodeId)) {
      // MemoryWatch warns of the memory, once it knows that a garbage collection does not help.
      if (name === "memory_bytes") continue;
      const level = used < limit ? "warn" : "error";
      const key = `${name} ${level}`;
      if (nowMs - (this.#loggedMs.get(key) ?? Number.NEGATIVE_INFINITY) < REPEAT_MS) continue;
      this.#loggedMs.set(key, nowMs);
      logger[level]({ bound: name, used, limit }, message);
    }
    this.#timer = clock.after(CHECK_MS, () => this.#check());
  }
}
