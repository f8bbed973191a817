import { type ErrorName, type Ottla, ProtocolError, type TopicPartitionOffset } from "@ottla/client";
import type { Clock } from "@ottla/host";
import { partitionName } from "../task/input.ts";
import type { TopicLayout } from "../topics/layout.ts";

const INTERVAL_MS = 30_000;
/** The errors that every later deletion gets too. */
const rejections: ReadonlySet<ErrorName> = new Set(["TOPIC_AUTHORIZATION_FAILED", "POLICY_VIOLATION", "UNSUPPORTED_VERSION"]);

/**
 * Deletes processed records from the internal (repartition) topics of a streams program. Those topics have unlimited retention, so nothing
 * else deletes their records.
 */
export class RepartitionPurger {
  readonly #ottla: Ottla;
  readonly #clock: Clock;
  readonly #layout: TopicLayout;
  /** Cleared after its first call. */
  #warn: ((text: string) => void) | null;
  /** The offsets before which records can be deleted, by partition. */
  readonly #processed = new Map<string, TopicPartitionOffset>();
  /** When the last deletion was requested; at first, when this object was created. */
  #lastMs: number;

  constructor(ottla: Ottla, clock: Clock, layout: TopicLayout, warn: (text: string) => void) {
    this.#warn = warn;
    this.#ottla = ottla;
    this.#clock = clock;
    this.#layout = layout;
    this.#lastMs = clock.monotonicMs();
  }

  /**
   * Called after each transaction with the offsets that it has committed. Deletes the records before them, at most once in `INTERVAL_MS`.
   */
  onCommitted(offsets: readonly TopicPartitionOffset[]): void {
    for (const { topic, partition, offset } of offsets)
      if (this.#layout.inputs.get(topic)?.isInternal === true)
        this.#processed.set(partitionName({ topic, partition }), { topic, partition, offset });
    if (this.#processed.size === 0 || this.#clock.monotonicMs() < this.#lastMs + INTERVAL_MS) return;
    this.#lastMs = this.#clock.monotonicMs();
    const records = Array.from(this.#processed.values(), ({ topic, partition, offset }) => ({ topic, partition, before: offset }));
    this.#processed.clear();
    this.#ottla
      .admin()
      .deleteRecords(records)
      .catch((error: unknown) => this.#onFailed(error, new Set(records.map(({ topic }) => topic))));
  }

  /** Other errors pass, and the next deletion in the same partition covers these records too. */
  #onFailed(error: unknown, topics: ReadonlySet<string>): void {
    if (!(error instanceof ProtocolError) || !rejections.has(error.error)) return;
    const names = Array.from(topics, (topic) => `"${topic}"`).join(", ");
    const why =
      error.error === "TOPIC_AUTHORIZATION_FAILED" ? "the program's user needs the Delete permission on its own topics" : error.message;
    this.#warn?.(`processed records cannot be deleted from ${names}, so they fill the brokers' disks: ${why}`);
    this.#warn = null;
  }
}
