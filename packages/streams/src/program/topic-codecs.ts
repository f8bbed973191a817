import type { Codec, CodecStep, ConsumerRecord, Ottla, RecordHeader, TopicCodec } from "@ottla/client";
import type { Clock } from "@ottla/host";
import type { Plan } from "./plan.ts";

/** How long an open transaction waits for a codec. It is well below the transaction's timeout, and rebalances wait for it. */
const MAX_TRANSACTION_WAIT_MS = 3_000;

/** The headers in which a record of a registry codec may name its schemas. */
const SCHEMA_ID_HEADERS = { key: "__key_schema_id", value: "__value_schema_id" } as const;

type Part = "key" | "value";

interface CodecsOfTopic {
  readonly name: string;
  readonly key: Codec<unknown>;
  readonly value: Codec<unknown>;
}

/** The codecs of a topic that came from `forTopic`; null for a part with a plain codec. */
export type BoundCodecs = Readonly<Record<Part, TopicCodec<unknown> | null>>;

/** A transaction was abandoned, because a codec could not encode its output yet. No record is at fault. */
export class CodecWaitError extends Error {
  override readonly name = "CodecWaitError";
  readonly step: CodecStep<unknown>;
  readonly topic: string;

  constructor(step: CodecStep<unknown>, topic: string) {
    super(`Cannot write to "${topic}" yet: the schema registry does not answer`);
    this.topic = topic;
    this.step = step;
  }
}

export interface TopicCodecsOptions {
  readonly plan: Plan;
  readonly ottla: Ottla;
  readonly clock: Clock;
}

/** The codecs that make requests, such as those of a schema registry, for the external topics of a program. They outlive its sessions. */
export class TopicCodecs {
  readonly #options: TopicCodecsOptions;
  readonly #bound = new Map<CodecsOfTopic, BoundCodecs>();
  /** By topic name, for sources and global tables. */
  readonly #readers = new Map<string, BoundCodecs[]>();
  readonly #closing = new AbortController();

  constructor(options: TopicCodecsOptions) {
    this.#options = options;
    const { stages, globalTables } = options.plan;
    for (const { reads, writes } of stages.flatMap(({ steps }) => steps)) {
      if (reads?.isInternal === false) this.#bindReader(reads);
      if (writes?.isInternal === false) this.#bind(writes);
    }
    for (const { topic } of globalTables) this.#bindReader(topic);
  }

  /** undefined if the topic has only plain codecs. */
  of(topic: CodecsOfTopic): BoundCodecs | undefined {
    return this.#bound.get(topic);
  }

  needsPreparing(topic: string): boolean {
    return this.#readers.has(topic);
  }

  /** Makes the requests that the readers of a record's topic need in order to decode it, for as long as that takes.
   * @returns null if they need none */
  prepare(record: ConsumerRecord, signal?: AbortSignal): Promise<void> | null {
    let steps: CodecStep<void>[] | null = null;
    for (const reader of this.#readers.get(record.topic) ?? [])
      for (const part of PARTS) {
        const bytes = reader[part] && record[part];
        const step = bytes && reader[part]?.prepareDecode(bytes, record.headers);
        if (step) (steps ??= []).push(step);
      }
    return steps && Promise.all(steps.map((step) => this.run(step, record.topic, signal))).then(() => {});
  }

  /** Runs a step until it succeeds.
   * @throws an error of the step that is not retriable; the reason of `signal` or {@link close} */
  async run<R>(step: CodecStep<R>, topic: string, signal?: AbortSignal): Promise<R> {
    const ending = signal === undefined ? this.#closing.signal : AbortSignal.any([signal, this.#closing.signal]);
    return await this.#options.ottla.runCodecStep(step, topic, ending);
  }

  /** As {@link run}, for a limited time.
   * @throws CodecWaitError */
  async runInTransaction<R>(step: CodecStep<R>, topic: string): Promise<R> {
    const timeout = new AbortController();
    const timer = this.#options.clock.after(MAX_TRANSACTION_WAIT_MS, () => timeout.abort(new CodecWaitError(step, topic)));
    try {
      return await this.run(step, topic, timeout.signal);
    } catch (error) {
      throw timeout.signal.aborted ? timeout.signal.reason : error;
    } finally {
      timer.cancel();
    }
  }

  /** Ends all waits. */
  close(): void {
    this.#closing.abort(new Error("the program was closed"));
  }

  #bindReader(topic: CodecsOfTopic): void {
    const bound = this.#bind(topic);
    if (bound !== undefined) this.#readers.set(topic.name, [...(this.#readers.get(topic.name) ?? []), bound]);
  }

  #bind(topic: CodecsOfTopic): BoundCodecs | undefined {
    const [key = null, value = null] = PARTS.map((part) => this.#options.ottla.topicCodec(topic[part], topic.name, part));
    if ((key ?? value) !== null && !this.#bound.has(topic)) this.#bound.set(topic, { key, value });
    return this.#bound.get(topic);
  }
}

const PARTS: readonly Part[] = ["key", "value"];

/** Removes the headers that name the schemas of the bound parts. In another record they would make readers use the wrong schema. */
export function withoutSchemaIds(headers: readonly RecordHeader[], bound: BoundCodecs): readonly RecordHeader[] {
  if (headers.length === 0) return headers;
  return headers.filter(({ key }) => !PARTS.some((part) => bound[part] !== null && key === SCHEMA_ID_HEADERS[part]));
}
