import { type Clock, delay } from "@ottla/host";
import { commandLineWording, worded, type Wording } from "./advice.ts";
import { ImportTarget, type ImportTargetOptions } from "./import-target.ts";
import { memoryOf } from "./in-flight.ts";
import { type InputFormat, type InputRecord, inputRecords } from "./input.ts";
import type { Source } from "./source.ts";

/** How much of the input is checked before the first record is sent. The time limit keeps a live feed flowing. */
const LOOKAHEAD = { records: 10_000, bytes: 8 << 20, ms: 2000 };

export interface ImportOptions extends ImportTargetOptions {
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly onWarning: (text: string) => void;
  readonly wording?: Wording;
  /** How many imports of this process share the memory for looking ahead; 1 by default. */
  readonly imports?: number;
}

/**
 * Like {@link inputRecords}, but yields only records that the topic will store and keep: see {@link ImportTarget}. The beginning of the
 * input is checked before its first record is yielded.
 */
export function importRecords(sources: readonly Source[], format: InputFormat, options: ImportOptions): AsyncIterable<InputRecord> {
  const { signal, onWarning, wording = commandLineWording } = options;
  const inputs = inputRecords(sources, format, signal, onWarning, wording);
  if (format.format !== "json" && format.format !== "json-records") return inputs;
  const target = new ImportTarget(options, format, (text) => onWarning(worded(text, wording)), signal);
  return admitted(inputs[Symbol.asyncIterator](), target, options);
}

async function* admitted(inputs: AsyncIterator<InputRecord>, target: ImportTarget, options: ImportOptions): AsyncGenerator<InputRecord> {
  try {
    const { held, next } = await lookAhead(inputs, options);
    await target.admit(held);
    for (const input of held.splice(0).map((each) => target.placed(each))) yield input;
    for (let result = await next; result.done !== true; result = await inputs.next()) {
      if (!target.fits(result.value)) await target.admit([result.value]);
      yield target.placed(result.value);
    }
  } finally {
    // Not awaited: it waits for the record that has been asked for, which may never come.
    void inputs.return?.().catch(() => {});
  }
}

/** Reads the first records, if the first one has a timestamp or is exported.
 * @returns `next` is the outcome of reading on, which may be the error of a malformed line */
async function lookAhead(
  inputs: AsyncIterator<InputRecord>,
  { clock, imports = 1 }: ImportOptions,
): Promise<{ held: InputRecord[]; next: Promise<IteratorResult<InputRecord>> }> {
  const held: InputRecord[] = [];
  let next = inputs.next();
  const first = await next;
  if (first.done === true || (first.value.record.timestamp === undefined && first.value.isExported !== true)) return { held, next };
  const ended = new AbortController();
  const timeUp = delay(clock, LOOKAHEAD.ms, ended.signal).catch(() => {});
  try {
    for (let bytes = 0; ;) {
      const result = await Promise.race([next.catch(() => null), timeUp]);
      if (result === null || result === undefined || result.done === true) return { held, next };
      if (held.length >= LOOKAHEAD.records / imports || bytes >= LOOKAHEAD.bytes / imports) return { held, next };
      held.push(result.value);
      bytes += memoryOf(result.value.record);
      next = inputs.next();
    }
  } finally {
    ended.abort();
  }
}
