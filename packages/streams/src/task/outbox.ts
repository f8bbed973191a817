import type { CodecStep, OutgoingRecord } from "@ottla/client";

/** A record that a task writes to a topic. */
export interface Output extends OutgoingRecord {
  /** The name of the topic; for an internal topic without the program's id as prefix. */
  readonly topic: string;
  readonly isInternal: boolean;
  /** See `TopicUse.isTransactional`. */
  readonly isTransactional?: boolean | undefined;
  readonly key: Uint8Array | string | null;
  readonly timestamp: number;
  readonly headers?: readonly (readonly [name: string, value: Uint8Array | string | null])[];
}

/**
 * Buffers the unsent output of all tasks of a process. It keeps the order in which the tasks wrote it, which is timestamp order; otherwise
 * downstream steps would drop the earlier records as late.
 */
export class Outbox {
  #outputs: Output[] = [];
  /** The steps that yield records which are not encoded yet, by the records' indexes. */
  readonly #unfinished = new Map<number, { readonly topic: string; readonly step: CodecStep<Output> }>();
  /** Returns why the topic would reject a record; null if it is not known to. */
  rejectionOf: (output: Output) => Error | null = () => null;

  get length(): number {
    return this.#outputs.length;
  }

  /** @throws the reason why the record cannot be sent, so that the step that wrote it fails and not the whole transaction */
  add(output: Output): void {
    checkTimestamp(output);
    const rejection = this.rejectionOf(output);
    if (rejection !== null) throw rejection;
    this.#outputs.push(output);
  }

  /** Reserves the place of a record that needs a request before it is complete. */
  addUnfinished({ topic, timestamp }: Pick<Output, "topic" | "timestamp">, step: CodecStep<Output>): void {
    const placeholder = { topic, isInternal: false, key: null, value: null, timestamp };
    checkTimestamp(placeholder);
    this.#unfinished.set(this.#outputs.push(placeholder) - 1, { topic, step });
  }

  /** If true, {@link finish} must come before {@link take}. */
  get hasUnfinished(): boolean {
    return this.#unfinished.size > 0;
  }

  async finish(run: (step: CodecStep<Output>, topic: string) => Promise<Output>): Promise<void> {
    for (const [index, { topic, step }] of this.#unfinished) this.#outputs[index] = await run(step, topic);
    this.#unfinished.clear();
  }

  take(): readonly Output[] {
    const outputs = this.#outputs;
    this.#outputs = [];
    return outputs;
  }

  /** Removes the most recent records, so that `length` records remain. */
  truncate(length: number): void {
    for (let index = length; index < this.#outputs.length; index++) this.#unfinished.delete(index);
    this.#outputs.length = length;
  }
}

function checkTimestamp(output: Output): void {
  if (!Number.isSafeInteger(output.timestamp) || output.timestamp < -1)
    throw new RangeError(
      `Cannot write a record to "${output.topic}" with the time ${output.timestamp}: it must be whole milliseconds since 1970`,
    );
}
