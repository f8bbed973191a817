import type { Clock, Logger } from "@ottla/runtime";
import { ConsumeError } from "../../errors.ts";

export const MISSING_TOPIC_LOG_INTERVAL_MS = 60_000;

/**
 * The topics in a consumer's option `assign` that do not exist yet, and for which it waits. Each is logged at once and then every minute,
 * because its name may be misspelt.
 */
export class MissingTopics {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #loggedMs = new Map<string, number>();

  constructor(clock: Clock, logger: Logger) {
    this.#clock = clock;
    this.#logger = logger;
  }

  /** Whether the topic was missing when the consumer started. If so, all its records were written after that. */
  wasMissing(name: string): boolean {
    return this.#loggedMs.has(name);
  }

  /** Logs the missing topic that the error names.
   * @throws the error itself if it is not about a missing topic */
  logOrRethrow(error: unknown): void {
    if (!(error instanceof ConsumeError) || error.error !== "UNKNOWN_TOPIC_OR_PARTITION" || error.partition !== null) throw error;
    const { topic } = error;
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - (this.#loggedMs.get(topic) ?? Number.NEGATIVE_INFINITY) < MISSING_TOPIC_LOG_INTERVAL_MS) return;
    this.#loggedMs.set(topic, nowMs);
    logMissing(this.#logger, topic);
  }
}

export function logMissing(logger: Logger, topic: string): void {
  logger.error({ topic }, `the consumer waits for topic "${topic}", which does not exist: check the name, or create it`);
}
