import { OptionError } from "@ottla/client";
import type { Cluster } from "@ottla/client/internal";
import { ProtocolError } from "@ottla/protocol";
import { backoffMs, delay } from "@ottla/runtime";
import { describe, isRefusal } from "./sql/failures.ts";

const RETRY = { firstMs: 20, maxMs: 2_000 };
const ERROR_EVERY_MS = 10_000;

/**
 * Whether a failure at the start will not go away by waiting. We recognize these failures rather than the temporary ones, because a server
 * that is down causes too many different errors.
 */
export function isMisconfiguration(error: unknown): boolean {
  return error instanceof ProtocolError ? !error.retriable : error instanceof OptionError || isRefusal(error);
}

/**
 * A series of failures that are retried without limit. Each is logged as a warning, and while they last, one every 10 seconds as an error.
 */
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
