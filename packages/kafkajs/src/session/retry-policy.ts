import type { RetryOptions } from "../api/client.ts";
import { numberOption } from "./options.ts";

export const RETRY_OPTIONS = ["retries", "initialRetryTime", "multiplier", "maxRetryTime", "factor", "restartOnFailure"];
/** The longest timeout that the client accepts. */
export const MAX_TIMEOUT_MS = 86_400_000;
/** The waits after this many are assumed to be equally long. */
const GROWING_WAITS = 100;

/** The option `retry`. */
export class RetryPolicy {
  readonly retries: number;
  readonly restartOnFailure: RetryOptions["restartOnFailure"];
  /** The sum of all waits. The client retries until a deadline, and this is how a number of retries becomes one. */
  readonly totalMs: number;
  readonly #firstMs: number;
  readonly #maxMs: number;
  readonly #multiplier: number;
  readonly #jitter: number;

  constructor(options: RetryOptions) {
    this.retries = numberOption("retry.retries", options.retries, 5);
    this.restartOnFailure = options.restartOnFailure;
    this.#firstMs = Math.max(1, numberOption("retry.initialRetryTime", options.initialRetryTime, 300));
    this.#maxMs = Math.min(MAX_TIMEOUT_MS, numberOption("retry.maxRetryTime", options.maxRetryTime, 30_000));
    this.#multiplier = numberOption("retry.multiplier", options.multiplier, 2);
    this.#jitter = Math.min(1, numberOption("retry.factor", options.factor, 0.2));
    let totalMs = Math.max(0, this.retries - GROWING_WAITS) * Math.max(1, this.#meanMs(GROWING_WAITS));
    for (let retry = 0; retry < Math.min(this.retries, GROWING_WAITS); retry++) totalMs += this.#meanMs(retry);
    this.totalMs = Math.ceil(Math.min(totalMs, MAX_TIMEOUT_MS));
  }

  /** How long a call waits while no broker can be reached. In kafkajs, each attempt of a call connects with retries of its own. */
  get outageTimeoutMs(): number {
    return (this.retries + 1) * this.totalMs;
  }

  /** @param retry counted from 0 */
  waitMs(retry: number): number {
    return Math.ceil(Math.min(this.#maxMs, this.#meanMs(retry) * (1 + this.#jitter * (2 * Math.random() - 1))));
  }

  #meanMs(retry: number): number {
    return Math.min(this.#maxMs, this.#firstMs * this.#multiplier ** retry);
  }
}
