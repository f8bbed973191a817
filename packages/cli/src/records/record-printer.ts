import type { ConsumerRecord } from "@ottla/client";
import { type DecodedRecord, type RecordDecoder, type RecordFormat, type RecordPart, seemsEncoded } from "@ottla/records";
import type { CommandContext } from "../invocation.ts";
import { formatCount } from "../output/size.ts";
import { BinaryFields, type TypeChoice } from "./binary-fields.ts";

/** Output is written once it has this size, because a small record may decode to megabytes. */
const PIECE_BYTES = 1 << 20;
const MAX_WARNINGS = 10;

type Predicate = (record: DecodedRecord) => boolean;

/** Prints the records of `ottla consume`, decoded by schema if there is a decoder. A filter sees keys and values as they would be printed. */
export class RecordPrinter {
  readonly #format: RecordFormat;
  readonly #decoder: RecordDecoder | null;
  readonly #filter: Predicate | null;
  readonly #keys: BinaryFields;
  readonly #values: BinaryFields;
  readonly #context: CommandContext;
  #mayHint = true;
  #failures = 0;

  constructor(
    format: RecordFormat,
    decoder: RecordDecoder | null,
    filter: Predicate | null,
    types: Readonly<Record<RecordPart, TypeChoice>>,
    context: CommandContext,
  ) {
    this.#format = format;
    this.#decoder = decoder;
    this.#filter = filter;
    this.#context = context;
    const tell = (text: string): void => context.terminal.error(text);
    this.#keys = new BinaryFields("key", types.key, tell);
    this.#values = new BinaryFields("value", types.value, tell);
  }

  /** Prints the records that match the filter, and stops after `max` of them.
   * @returns how many records it has looked at, and how many of those it has printed
   * @throws SchemaRegistryError */
  async print(records: readonly ConsumerRecord[], max: number): Promise<{ searched: number; printed: number }> {
    const { terminal, signal } = this.#context;
    const counts = { searched: 0, printed: 0 };
    const pieces: Uint8Array[] = [];
    let bytes = 0;
    for (const record of records) {
      if (counts.printed === max) break;
      const isFirst = counts.searched++ === 0;
      const read: DecodedRecord = this.#decoder === null ? record : await this.#decoder.read(record, signal);
      // Nothing is guessed for what a schema has decoded, which is text. Otherwise the whole batch is the sample.
      if (isFirst) this.#observe(read.decoded === undefined ? records : [read]);
      const decoded = this.#converted(read);
      if (this.#decoder !== null) this.#warnOfFailure(decoded);
      else if (isFirst) this.#hint(decoded);
      if (this.#filter?.(decoded) === false) continue;
      counts.printed++;
      for (const piece of this.#format(decoded)) {
        pieces.push(piece);
        bytes += piece.length;
      }
      if (bytes < PIECE_BYTES) continue;
      await terminal.write(Buffer.concat(pieces.splice(0)));
      bytes = 0;
    }
    if (bytes > 0) await terminal.write(Buffer.concat(pieces));
    return counts;
  }

  end(): void {
    if (this.#failures > MAX_WARNINGS)
      this.#context.terminal.error(`${formatCount(this.#failures)} keys and values could not be decoded; --json says why for each\n`);
  }

  #observe(records: readonly DecodedRecord[]): void {
    this.#keys.observe(records);
    this.#values.observe(records);
  }

  #converted(record: DecodedRecord): DecodedRecord {
    return this.#values.convert(this.#keys.convert(record));
  }

  #hint(record: DecodedRecord): void {
    if (!this.#mayHint || !seemsEncoded(record)) return;
    this.#mayHint = false;
    this.#context.terminal.error(`Hint: values of ${record.topic} seem to be encoded by a schema; --decode prints them as JSON\n`);
  }

  #warnOfFailure({ topic, partition, offset, decoded }: DecodedRecord): void {
    for (const part of ["key", "value"] as const) {
      const outcome = decoded?.[part];
      if (outcome && outcome.json === undefined && ++this.#failures <= MAX_WARNINGS)
        this.#context.terminal.error(
          `Warning: the ${part} at offset ${offset} of ${topic}/${partition} is ${this.#filter === null ? "printed" : "searched"} as it is stored. ${outcome.error}\n`,
        );
    }
  }
}
