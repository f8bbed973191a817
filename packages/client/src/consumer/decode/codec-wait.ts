import type { CodecStep } from "../../topic/topic-codec.ts";
import type { TopicCodecs } from "../../topic/topic-codecs.ts";
import { codecFailedError, stepsBeforeDecoding } from "./decode.ts";
import type { Cursor } from "../partitions/partition.ts";

/** Fetched records of a partition, of which the first cannot be decoded before steps of its codecs have run. */
export class CodecWait {
  readonly cursor: Cursor;
  readonly #steps: readonly CodecStep<void>[];
  readonly #cancel = new AbortController();
  /** null while the steps run; "reported" once their error has been thrown. */
  outcome: "done" | Error | "reported" | null = null;

  private constructor(cursor: Cursor, steps: readonly CodecStep<void>[]) {
    this.cursor = cursor;
    this.#steps = steps;
  }

  /** Splits the cursor before the first record that needs a step.
   * @param from the index of the first record to check */
  static split(cursor: Cursor, from: number): { ready: Cursor | null; wait: CodecWait | null } {
    const { partition, records, index } = cursor;
    for (let at = from, record = records[at]; record !== undefined; record = records[++at]) {
      const steps = stepsBeforeDecoding(partition.boundCodecs, record);
      if (steps === null) continue;
      const ready = at === index ? null : { ...cursor, records: records.slice(0, at), nextOffset: record.offset };
      return { ready, wait: new CodecWait({ ...cursor, records: records.slice(at), index: 0 }, steps) };
    }
    return { ready: cursor, wait: null };
  }

  /** Resolves once there is an outcome, or after {@link cancel}. */
  async run(topicCodecs: TopicCodecs): Promise<void> {
    const [record] = this.cursor.records;
    if (record === undefined) throw new Error("Invariant broken: no record waits for the codec");
    try {
      for (const step of this.#steps) await topicCodecs.run(step, record.topic, this.#cancel.signal);
      this.outcome = "done";
    } catch (cause) {
      if (!this.#cancel.signal.aborted) this.outcome = codecFailedError(record, cause);
    }
  }

  cancel(): void {
    this.#cancel.abort();
  }
}
