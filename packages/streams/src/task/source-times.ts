import type { ConsumerRecord, RecordHeader } from "@ottla/client";
import type { Step } from "../program/step.ts";

// The source time of a record is the latest time in its source partition up to and including that record. It decides whether the record is
// late, however many processes and internal topics lie between that partition and the window.

/**
 * Carries the source time through an internal topic, as decimal text. It is the last header, and is left out if the source time is the
 * timestamp. In a sorted topic (see `WriterQueues`) each record has it, and a semicolon and the writing task's partition follow the time.
 */
const HEADER = "ottla.source-time";
/** The first field in the metadata of a committed offset is this prefix, and the source time of each step that reads the partition. */
const METADATA_PREFIX = "source-time=";

/** The headers of a record for an internal topic.
 * @param writer the partition of the writing task, if the topic is sorted */
export function withSourceTime(
  headers: readonly RecordHeader[],
  timestamp: number,
  sourceMs: number,
  writer: number | null = null,
): readonly RecordHeader[] {
  // A user's header with the same name must not be the last one, or the reader would remove it.
  if (writer === null && sourceMs <= timestamp && headers.at(-1)?.key !== HEADER) return headers;
  return [...headers, { key: HEADER, value: Buffer.from(writer === null ? String(sourceMs) : `${sourceMs};${writer}`) }];
}

/** The headers that the writer of an internal topic has passed to {@link withSourceTime}. */
export function withoutSourceTime(headers: readonly RecordHeader[]): readonly RecordHeader[] {
  return headers.at(-1)?.key === HEADER ? headers.slice(0, -1) : headers;
}

/** The source time of a record of an internal topic. */
export function carriedSourceTime({ headers, timestamp }: Pick<ConsumerRecord, "headers" | "timestamp">): number {
  const last = headers.at(-1);
  const ms = last?.key === HEADER ? parseFloat(String(last.value)) : timestamp;
  return ms > timestamp ? ms : timestamp;
}

/** The partition of the task that has written a record of an internal topic; null if the record does not say. */
export function carriedWriter({ headers }: Pick<ConsumerRecord, "headers">): number | null {
  const last = headers.at(-1);
  const text = last?.key === HEADER ? String(last.value) : "";
  const at = text.indexOf(";");
  return at < 0 ? null : Number(text.slice(at + 1));
}

/** The latest source time that each source step of a task has read. Two steps that read one topic may define its time differently. */
export class SourceTimes {
  readonly #times = new Map<Step, number>();
  readonly #committed: readonly Step[];

  /** @param committed the steps whose times are committed with the offsets, so that a restart does not change which records are late */
  constructor(committed: readonly Step[]) {
    this.#committed = committed;
  }

  /** 0 before the first record. */
  of(step: Step): number {
    return this.#times.get(step) ?? 0;
  }

  advance(step: Step, ms: number): void {
    if (ms > this.of(step)) this.#times.set(step, ms);
  }

  /** The metadata to commit with the offset of an external topic. */
  metadataOf(topic: string): string {
    const steps = this.#readersOf(topic);
    return steps.length === 0 ? "" : METADATA_PREFIX + steps.map((step) => this.of(step)).join();
  }

  /**
   * Ignores metadata that {@link metadataOf} has not written for the same steps: that of an earlier version, a changed program or a reset
   * offset.
   */
  restore(topic: string, metadata: string): void {
    const steps = this.#readersOf(topic);
    const [field = ""] = metadata.split(";");
    const times = field.startsWith(METADATA_PREFIX) ? field.slice(METADATA_PREFIX.length).split(",") : [];
    if (times.length === steps.length) for (const [at, step] of steps.entries()) this.advance(step, Number(times[at]));
  }

  #readersOf(topic: string): readonly Step[] {
    return this.#committed.filter(({ reads }) => reads?.name === topic);
  }
}
