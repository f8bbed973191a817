import { binaryText, type BinaryType, guessBinaryType } from "@ottla/protocol";
import { type DecodedRecord, type RecordPart, schemaIdHeaders } from "@ottla/records";

/** What to do with keys or values: print them as a type or as they are stored, guess their type, or only mention a guess. */
export type TypeChoice = BinaryType | "bytes" | "auto" | "hint";

/** Replaces the keys or the values of records by the text of a binary type, such as Java's Long. */
export class BinaryFields {
  readonly #part: RecordPart;
  readonly #choice: TypeChoice;
  readonly #tell: (text: string) => void;
  /** By topic. A guess is made once, so that all records of a topic are printed alike. */
  readonly #guesses = new Map<string, BinaryType | null>();
  #hasWarned = false;

  constructor(part: RecordPart, choice: TypeChoice, tell: (text: string) => void) {
    this.#part = part;
    this.#choice = choice;
    this.#tell = tell;
  }

  /** Guesses the type from the first batch of a topic in which this part is neither missing nor zero.
   * @param records of one topic */
  observe(records: readonly DecodedRecord[]): void {
    const part = this.#part;
    const topic = records[0]?.topic;
    if (topic === undefined || (this.#choice !== "auto" && this.#choice !== "hint") || this.#guesses.has(topic)) return;
    const sample = records.flatMap((record) => record[part] ?? []);
    if (sample.every((bytes) => bytes.every((byte) => byte === 0))) return;
    const guess = guessBinaryType(sample);
    const type = guess !== null && records.some((record) => hasSchemaHeader(record, part)) ? null : guess;
    this.#guesses.set(topic, type);
    if (type === null) return;
    const advice =
      this.#choice === "auto" ? `and are printed so; --${part}-type chooses another` : `which --${part}-type ${type} prints as text`;
    this.#tell(`Hint: ${part}s of ${topic} seem to have the type ${type}, ${advice}\n`);
  }

  convert(record: DecodedRecord): DecodedRecord {
    const { topic, partition, offset, timestamp, key, value, headers, decoded } = record;
    const part = this.#part;
    const type = this.#typeOf(topic);
    const bytes = record[part];
    if (type === null || bytes === null || decoded?.[part]?.json !== undefined) return record;
    const text = binaryText(type, bytes);
    if (text !== null) {
      // A number may begin like a schema id, which the registry then does not know.
      const others = decoded && { decoded: { ...decoded, [part]: null } };
      return { topic, partition, offset, timestamp, key, value, headers, ...others, [part]: Buffer.from(text) };
    }
    if (!this.#hasWarned)
      this.#tell(
        `Warning: the ${part} at offset ${offset} of ${topic}/${partition} has ${bytes.length} bytes, so it is no ${type}; such ${part}s are printed as they are stored\n`,
      );
    this.#hasWarned = true;
    return record;
  }

  #typeOf(topic: string): BinaryType | null {
    if (this.#choice === "auto") return this.#guesses.get(topic) ?? null;
    return this.#choice === "bytes" || this.#choice === "hint" ? null : this.#choice;
  }
}

function hasSchemaHeader({ headers }: DecodedRecord, part: RecordPart): boolean {
  for (const { key } of headers) if (key === schemaIdHeaders[part]) return true;
  return false;
}
