import type { ConsumerRecord, RecordHeader } from "@ottla/client";
import type { Operation, Telemetry } from "@ottla/client/internal";

interface OpenSpan {
  readonly operation: Operation;
  /** The synchronous run of the steps, and the calls of asynchronous steps, that have not finished. */
  unfinished: number;
}

/**
 * The process spans of the records that a task is working on. A span's context is put into the headers with which its record enters the
 * steps, so every result that keeps those headers continues the trace.
 */
export class RecordSpans {
  readonly #telemetry: Telemetry;
  readonly #group: string;
  readonly #open = new Map<ConsumerRecord, OpenSpan>();

  constructor(telemetry: Telemetry, group: string) {
    this.#telemetry = telemetry;
    this.#group = group;
  }

  process(record: ConsumerRecord, runSteps: () => void): void {
    const span = { operation: this.#telemetry.startProcess(record, { group: this.#group }), unfinished: 1 };
    this.#open.set(record, span);
    try {
      span.operation.activate(runSteps);
    } finally {
      this.#finishPart(record, span);
    }
  }

  inject(record: ConsumerRecord, headers: readonly RecordHeader[]): readonly RecordHeader[] {
    return this.#open.get(record)?.operation.inject(headers) ?? headers;
  }

  /** @param call never rejects */
  extendUntil(record: ConsumerRecord, call: Promise<void>): void {
    const span = this.#open.get(record);
    if (span === undefined) return;
    span.unfinished++;
    void call.then(() => this.#finishPart(record, span));
  }

  /** A record that has waited in a store for stream time has no open span any more. */
  fail(record: ConsumerRecord, error: unknown): void {
    this.#open.get(record)?.operation.fail(error);
  }

  #finishPart(record: ConsumerRecord, span: OpenSpan): void {
    if (--span.unfinished > 0) return;
    this.#open.delete(record);
    span.operation.end();
  }
}
