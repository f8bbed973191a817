import type { Cluster } from "@ottla/client/internal";
import { backoffMs, delay } from "@ottla/runtime";
import { describe } from "./sql/failures.ts";

const RETRY = { firstMs: 20, maxMs: 2_000 };
const ERROR_EVERY_MS = 10_000;

/** Failures in a row that are retried without limit. Each is a warning, and those that last are errors. */
export class Outage {
  readonly #cluster: Cluster;
  readonly #what: string;
  #failures = 0;
  #errorAtMs = 0;

  constructor(cluster: Cluster, what: string) {
    this.#cluster = cluster;
    this.#what = what;
  }

  end(): void {
    this.#failures = 0;
  }

  /** Logs the failure, and waits until the next attempt is due or the signal aborts. */
  async backOff(failure: unknown, signal: AbortSignal): Promise<void> {
    const { host, logger } = this.#cluster;
    const nowMs = host.clock.monotonicMs();
    const isFirst = this.#failures++ === 0;
    const hasLasted = !isFirst && nowMs >= this.#errorAtMs;
    if (isFirst || hasLasted) this.#errorAtMs = nowMs + ERROR_EVERY_MS;
    logger[hasLasted ? "error" : "warn"]({ attempts: this.#failures }, `${this.#what}: ${describe(failure)}; trying again`);
    await delay(host.clock, backoffMs(host.random, this.#failures, RETRY), signal).catch(() => {});
  }
}
