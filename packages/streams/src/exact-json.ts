// oxlint-disable-next-line no-restricted-imports -- unlike instanceof, these checks also recognize values from the sandbox of a test runner
import { types } from "node:util";

// JSON that also restores what JSON alone would change, such as a Date or a Map. The text is ordinary JSON followed by notes on these
// values. The notes are written in whitespace, so that processes of earlier versions and other tools read the text as JSON. A note is a
// list of numbers: how many values of the JSON lie between the previous note and this one, in the order in which they begin; then the kind.

/** A kind of value that JSON cannot express. */
interface Kind {
  is(value: unknown): boolean;
  /** What stands for the value in the JSON. It may contain other such values. */
  write(value: never): unknown;
  read(written: never): unknown;
}

const constant = (wanted: unknown, written: null | 0): Kind => ({
  is: (value) => Object.is(value, wanted),
  write: () => written,
  read: () => wanted,
});

const typedArray = (type: { readonly name: string; from(items: never[]): unknown }): Kind => ({
  is: (value) => types.isTypedArray(value) && value[Symbol.toStringTag] === type.name,
  write: (items: object) => ({ ...items }),
  read: (items: Record<string, never>) => type.from(Object.values(items)),
});

/** The number of a kind is its index plus 1. It is stored, so new kinds go at the end. */
const kinds: readonly Kind[] = [
  // oxlint-disable-next-line no-restricted-globals -- restores a given time
  { is: types.isDate, write: (date: Date) => date.toJSON(), read: (text: string | null) => new Date(text ?? NaN) },
  constant(undefined, null),
  constant(NaN, null),
  constant(Infinity, null),
  constant(-Infinity, null),
  constant(-0, 0),
  { is: (value) => typeof value === "bigint", write: String, read: BigInt },
  { is: types.isMap, write: (map: Map<unknown, unknown>) => [...map], read: (entries: [unknown, unknown][]) => new Map(entries) },
  { is: types.isSet, write: (set: Set<unknown>) => [...set], read: (items: unknown[]) => new Set(items) },
  {
    is: (value) => typeof value === "object" && value !== null && Object.getPrototypeOf(value) === null,
    write: (fields: object) => ({ ...fields }),
    read: (fields: object) => Object.setPrototypeOf(fields, null),
  },
  { is: Buffer.isBuffer, write: (bytes: Buffer) => bytes.toJSON(), read: ({ data }: { data: number[] }) => Buffer.from([...data]) },
  ...[Uint8Array, Uint8ClampedArray, Int8Array, Uint16Array, Int16Array, Uint32Array, Int32Array].map(typedArray),
  ...[Float32Array, Float64Array, BigUint64Array, BigInt64Array].map(typedArray),
];

/**
 * The kind of a note on an object that has a property with the value undefined, which is not in the JSON. The note goes on with the index
 * of the property, the length of its name, and the name's UTF-16 code units.
 */
const UNDEFINED_PROPERTY = 0;

/** Values that are nested deeper take the slow path, which detects cycles. */
const MAX_PLAIN_DEPTH = 100;

/** Instances of other classes are written as JSON writes them: by their `toJSON`, or else their fields.
 * @param onInstance called with each of them
 * @throws TypeError for a value that contains itself, or that JSON would leave out */
export function stringifyExactly(value: unknown, onInstance?: (instance: object) => void): string {
  if (isPlainJson(value, 0)) return JSON.stringify(value);
  if (value === undefined || isLeftOut(value)) throw new TypeError(`JSON cannot express ${typeof value}; send null to write a tombstone`);
  const writer = new Writer(onInstance);
  return JSON.stringify(writer.write(value)) + writer.notes.map(toWhitespace).join("");
}

export function parseExactly(text: string): unknown {
  const json: unknown = JSON.parse(text);
  if (!text.endsWith("\n")) return json;
  const notes = text.slice(text.trimEnd().length, -1).split("\n");
  return new Reader(notes.map(fromWhitespace)).read(json);
}

/**
 * Whether parsing would return a part of this value as something else: it has an instance of a class that is not restored, or a function.
 */
export function losesParts(value: unknown, depth = 0): boolean {
  if (typeof value !== "object" || value === null) return isLeftOut(value);
  if (depth > MAX_PLAIN_DEPTH || extendsBuiltIn(value)) return true;
  if (Array.isArray(value)) return value.some((item) => losesParts(item, depth + 1));
  if (Object.getPrototypeOf(value) !== Object.prototype) {
    const isCollection = types.isMap(value) || types.isSet(value);
    return isCollection ? losesParts([...value], depth + 1) : !types.isDate(value) && !types.isTypedArray(value);
  }
  for (const name in value) if (losesParts((value as Record<string, unknown>)[name], depth + 1)) return true;
  return false;
}

function isPlainJson(value: unknown, depth: number): boolean {
  if (typeof value === "string" || typeof value === "boolean" || value === null) return true;
  if (typeof value === "number") return Number.isFinite(value) && !Object.is(value, -0);
  if (typeof value !== "object" || depth > MAX_PLAIN_DEPTH) return false;
  if (Array.isArray(value)) {
    if (extendsBuiltIn(value)) return false;
    for (const item of value) if (!isPlainJson(item, depth + 1)) return false;
    return true;
  }
  if (Object.getPrototypeOf(value) !== Object.prototype) return false;
  for (const name in value) if (!isPlainJson((value as Record<string, unknown>)[name], depth + 1)) return false;
  return true;
}

/**
 * Whether the class of a value extends one that is restored, such as Map. Names are compared, because a test runner's sandbox has classes
 * of its own.
 */
function extendsBuiltIn(value: object): boolean {
  const { constructor } = value;
  if (constructor === Object || constructor === Array || Buffer.isBuffer(value)) return false;
  const isBuiltIn = Array.isArray(value) || types.isMap(value) || types.isSet(value) || types.isDate(value) || types.isTypedArray(value);
  return isBuiltIn && `[object ${constructor.name}]` !== Object.prototype.toString.call(value);
}

function isLeftOut(value: unknown): boolean {
  return typeof value === "function" || typeof value === "symbol";
}

/** Converts a value to plain JSON and notes. */
class Writer {
  readonly notes: number[] = [];
  readonly #onInstance: ((instance: object) => void) | undefined;
  readonly #ancestors = new Set<unknown>();
  /** How many values have begun since the last note. */
  #distance = 0;

  constructor(onInstance: ((instance: object) => void) | undefined) {
    this.#onInstance = onInstance;
  }

  write(value: unknown): unknown {
    if (typeof value !== "object" || value === null) return this.#writeParts(isPlainJson(value, 0) ? value : this.#substitute(value));
    if (this.#ancestors.has(value)) throw new TypeError("JSON cannot store a value that contains itself");
    this.#ancestors.add(value);
    const written = this.#writeParts(this.#substitute(value));
    this.#ancestors.delete(value);
    return written;
  }

  /** Returns what stands for the value itself. Its parts are still to be converted. */
  #substitute(value: unknown, usesToJson = true): unknown {
    const isObject = typeof value === "object" && value !== null;
    const isPlain = isObject && (Array.isArray(value) || Object.getPrototypeOf(value) === Object.prototype);
    if (isObject && extendsBuiltIn(value)) this.#onInstance?.(value);
    const at = isPlain ? -1 : kinds.findIndex((kind) => kind.is(value));
    if (at >= 0) {
      this.#note(at + 1);
      return kinds[at]?.write(value as never);
    }
    if (!isObject) return isLeftOut(value) ? null : value;
    if (!isPlain && usesToJson) this.#onInstance?.(value);
    if (usesToJson && "toJSON" in value && typeof value.toJSON === "function") return this.#substitute(value.toJSON(), false);
    return types.isBoxedPrimitive(value) ? this.#substitute(value.valueOf()) : value;
  }

  #writeParts(value: unknown): unknown {
    if (typeof value !== "object" || value === null || Array.isArray(value)) {
      this.#distance++;
      return Array.isArray(value) ? Array.from(value, (item) => this.write(item)) : value;
    }
    const fields = Object.entries(value).filter(([, field]) => !isLeftOut(field));
    for (const [index, [name, field]] of fields.entries()) {
      if (field !== undefined) continue;
      this.#note(UNDEFINED_PROPERTY);
      this.notes.push(index, name.length);
      for (let at = 0; at < name.length; at++) this.notes.push(name.charCodeAt(at));
    }
    this.#distance++;
    return Object.fromEntries(fields.filter(([, field]) => field !== undefined).map(([name, field]) => [name, this.write(field)]));
  }

  #note(kind: number): void {
    this.notes.push(this.#distance, kind);
    this.#distance = 0;
  }
}

/** Applies notes to parsed JSON. */
class Reader {
  readonly #notes: readonly number[];
  #at = 0;
  /** How many values begin before the one that the next note is about. */
  #distance: number;

  constructor(notes: readonly number[]) {
    this.#notes = notes;
    this.#distance = this.#next();
  }

  read(json: unknown): unknown {
    if (this.#distance === Infinity) return json;
    let kind: Kind | undefined;
    const undefinedProperties: { readonly index: number; readonly name: string }[] = [];
    for (; this.#distance === 0; this.#distance = this.#next()) {
      const number = this.#next();
      if (number === UNDEFINED_PROPERTY) undefinedProperties.push({ index: this.#next(), name: this.#nextName() });
      else kind = kinds[number - 1];
    }
    this.#distance--;
    let value = json;
    if (Array.isArray(json)) value = json.map((item) => this.read(item));
    else if (typeof json === "object" && json !== null) {
      const fields = Object.entries(json).map(([name, field]) => [name, this.read(field)]);
      for (const { index, name } of undefinedProperties) fields.splice(index, 0, [name, undefined]);
      value = Object.fromEntries(fields);
    }
    return kind === undefined ? value : kind.read(value as never);
  }

  #next(): number {
    return this.#notes[this.#at++] ?? Infinity;
  }

  #nextName(): string {
    const length = this.#next();
    if (length > this.#notes.length - this.#at) throw new SyntaxError(`The notes after the JSON end within a name of ${length} characters`);
    return Array.from({ length }, () => String.fromCharCode(this.#next())).join("");
  }
}

/** A number in binary, with a space for 0 and a tab for 1, and then a line feed. */
function toWhitespace(number: number): string {
  return `${number.toString(2).replaceAll("0", " ").replaceAll("1", "\t")}\n`;
}

function fromWhitespace(digits: string): number {
  return Number.parseInt(digits.replaceAll(" ", "0").replaceAll("\t", "1"), 2);
}
