import { asBuffer } from "@ottla/runtime";
import type { PayloadReader } from "../../codecs/value-format.ts";
import { Misfit } from "../misfit.ts";
import { branchChooser, type ChooseBranch, isScalar } from "./branch-choice.ts";
import { branchName, copyNotes, holdsLookalikes, lookalikes, MAX_NOTES, noteBranches, ReadBranch, recordMove } from "./branches.ts";
import { Cursor, generate, itemLimit, type ValueOptions } from "./cursor.ts";
import { encodeDefault } from "./encoder.ts";
import { type Json, WholeFloat } from "./exact-json.ts";
import { explained } from "./misfit.ts";
import {
  type AvroType,
  type EnumType,
  type Field,
  type FixedType,
  isFloat,
  isTagged,
  type PrimitiveType,
  type RecordType,
  type UnionType,
} from "./model.ts";
import { mismatch, Resolution } from "./resolution.ts";

/** @throws Misfit */
type Read<Value = unknown> = (cursor: Cursor) => Value;

/** Reads what `writer` has written as values of `reader`. As the specification says, only a record that has what does not resolve fails.
 * @throws SchemaError if the schemas are too complex */
export function createDecoder<T>(reader: AvroType, writer: AvroType, options: ValueOptions): PayloadReader<T> {
  const read = compile(reader, writer, options);
  return (bytes, start) => {
    try {
      const cursor = new Cursor(asBuffer(bytes), start);
      cursor.maxItems = itemLimit(bytes.length - start);
      const value = read(cursor);
      const left = bytes.length - cursor.pos;
      if (left > 0) throw new Misfit(`is followed by ${left} more byte${left === 1 ? "" : "s"}; was it written with another schema?`);
      return (value instanceof ReadBranch && !options.json ? value.value : value) as T;
    } catch (error) {
      throw explained(error, "read");
    }
  };
}

function compile(reader: AvroType, writer: AvroType, options: ValueOptions): Read {
  const shared: Shared = { resolution: new Resolution(), pending: [] };
  // A field that is dropped must not fail on its logical type.
  const skipper = new Compiler({ json: false, logicalTypes: false, longs: "auto" }, shared, null);
  const read = new Compiler(options, shared, skipper).resolve(reader, writer);
  for (const finish of shared.pending) finish();
  return read;
}

/** More than a union has without many decimals. Beyond it, a value counts as one that would change its branch. */
const MAX_TRIES = 16;

interface Shared {
  readonly resolution: Resolution;
  /** Fields are compiled from a queue, because records can use each other in cycles and in long chains. */
  readonly pending: (() => void)[];
}

class Compiler {
  readonly #options: ValueOptions;
  readonly #shared: Shared;
  readonly #skipper: Compiler;
  readonly #named = new Map<AvroType, Map<AvroType, Read>>();

  constructor(options: ValueOptions, shared: Shared, skipper: Compiler | null) {
    this.#options = options;
    this.#shared = shared;
    this.#skipper = skipper ?? this;
  }

  resolve(reader: AvroType, writer: AvroType): Read {
    const tagged = reader.kind === "union" && isTagged(reader);
    const alike = new Set(lookalikes(reader, this.#options));
    const hasChoice = reader.kind === "union" && reader.branches.filter(isScalar).length > 1;
    const choose = hasChoice ? branchChooser(reader, this.#options, MAX_TRIES) : null;
    const branch = (written: AvroType): Read => {
      const match = this.#shared.resolution.readerOf(reader, written);
      if (match === undefined) return () => fail(mismatch(reader, written));
      const read = this.#matched(match, written);
      if (tagged && match.kind === "record")
        return (cursor) => {
          const fields = read(cursor) as object;
          return copyNotes(fields, { $type: match.name, ...fields });
        };
      if (choose === null || !isScalar(match)) return read;
      if (this.#options.json) return this.#asJson(read, reader as UnionType, match, choose);
      return alike.has(match) ? this.#withBranch(read, match, choose) : read;
    };
    if (writer.kind !== "union") return branch(writer);
    const branches = writer.branches.map(branch);
    return (cursor) => {
      const index = readInt(cursor);
      return (branches[index] ?? fail(`has the branch ${index}, but its union has ${branches.length} branches`))(cursor);
    };
  }

  #withBranch(read: Read, branch: AvroType, choose: ChooseBranch): Read {
    const { tagsBranches, notesBranches } = this.#options;
    const $type = branchName(branch);
    if (tagsBranches === true) return (cursor) => ({ $type, value: read(cursor) });
    if (notesBranches !== true) return read;
    let recorded: AvroType | undefined;
    return (cursor) => {
      const value = read(cursor);
      const chosen = choose(value);
      if (chosen === branch) return value;
      if (recorded !== (chosen ?? branch)) recordMove(branch, (recorded = chosen ?? branch));
      if (cursor.notes >= MAX_NOTES) return value;
      cursor.notes++;
      return new ReadBranch($type, value);
    };
  }

  /** Scripts and searches rely on plain values, so only a fraction tells a double from a long. Any other loss of a branch is reported. */
  #asJson(read: Read, union: UnionType, branch: AvroType, choose: ChooseBranch): Read {
    const needsFraction = isFloat(branch) && ["int", "long"].includes(choose(0)?.kind ?? "");
    const name = branchName(branch);
    return (cursor) => {
      const plain = read(cursor);
      const value = needsFraction && typeof plain === "number" && /^-?\d+$/.test(String(plain)) ? new WholeFloat(`${plain}.0`) : plain;
      if (choose(value) === branch) return value;
      this.#options.onLostBranch?.(union, branch);
      return new ReadBranch(name, value);
    };
  }

  #noting(holder: AvroType, read: Read): Read {
    if (this.#options.notesBranches !== true || !holdsLookalikes(holder, this.#options)) return read;
    return (cursor) => {
      const { notes } = cursor;
      const value = read(cursor);
      return cursor.notes === notes ? value : noteBranches(value as Record<string, unknown>);
    };
  }

  /** The types match, and neither is a union. */
  #matched(reader: AvroType, writer: AvroType): Read {
    if ("items" in reader && "items" in writer) {
      const readItem = this.resolve(reader.items, writer.items);
      return this.#noting(reader, reader.kind === "array" ? arrayReader(readItem, writer.items) : mapReader(readItem));
    }
    if (reader.kind !== "record" && reader.kind !== "enum") return this.#primitive(reader as PrimitiveType | FixedType, writer);
    const byWriter = this.#named.get(reader) ?? new Map<AvroType, Read>();
    const read =
      byWriter.get(writer) ??
      (reader.kind === "record"
        ? this.#noting(reader, this.#record(reader, writer as RecordType))
        : this.#enum(reader, writer as EnumType));
    this.#named.set(reader, byWriter.set(writer, read));
    return read;
  }

  #record(reader: RecordType, writer: RecordType): Read {
    const sources = this.#shared.resolution.sources(reader, writer);
    const targets = Map.groupBy(reader.fields, (_, at) => sources[at]);
    const steps: { name: string; target: Field | null; compile: () => Read }[] = [];
    for (const written of writer.fields) {
      const fields = targets.get(written) ?? [];
      if (fields.length === 0)
        steps.push({ name: written.name, target: null, compile: () => this.#skipper.resolve(written.type, written.type) });
      for (const [at, target] of fields.entries()) {
        const compile = (): Read => this.resolve(target.type, written.type);
        // Through aliases, several fields can read the same bytes.
        steps.push({ name: target.name, target, compile: at === fields.length - 1 ? compile : () => peek(compile()) });
      }
    }
    for (const target of targets.get(undefined) ?? []) steps.push({ name: target.name, target, compile: () => this.#default(target) });

    const readers: Read[] = [];
    this.#shared.pending.push(() => {
      for (const step of steps) readers.push(step.compile());
    });
    const stepOf = new Map(steps.map(({ target }, at) => [target, at]));
    const properties = reader.fields.map((field) => {
      // In a literal, only a computed `__proto__` is an ordinary property.
      const key = field.name === "__proto__" ? '["__proto__"]' : JSON.stringify(field.name);
      return `${key}: value${stepOf.get(field)}`;
    });
    return generate(
      `(cursor) => {
        cursor.enter(${steps.length});
        let at;
        try {
          ${steps.map((_, at) => `at = ${at}; const value${at} = readers[${at}](cursor);`).join("\n")}
          cursor.leave();
          return { ${properties.join(", ")} };
        } catch (error) { throw within(error, "." + steps[at].name); }
      }`,
      { readers, steps, within: Misfit.within },
    );
  }

  /** Decodes the default for each record, so that records share no object. */
  #default(field: Field): Read {
    if (field.default === undefined) return () => fail("is not in the writer's schema; give it a default in the reader's schema");
    if (field.default === null) return () => null;
    const read = this.resolve(field.type, field.type);
    let bytes: Buffer | undefined;
    let constant: unknown;
    return (cursor) => {
      if (constant !== undefined) return constant;
      const { buf, pos } = cursor;
      cursor.buf = bytes ??= encodeDefault(field.type, field.default as Json);
      cursor.pos = 0;
      const value = read(cursor);
      cursor.buf = buf;
      cursor.pos = pos;
      if (typeof value !== "object" && cursor.notes < MAX_NOTES) constant = value;
      return value;
    };
  }

  #enum(reader: EnumType, writer: EnumType): Read {
    this.#shared.resolution.step(writer.symbols.size);
    const written = [...writer.symbols];
    const symbols = written.map((symbol) => (reader.symbols.has(symbol) ? symbol : reader.default));
    return (cursor) => {
      const index = readInt(cursor);
      const symbol = symbols[index];
      if (symbol === undefined) fail(`has the symbol number ${index}, but ${writer.name} has ${symbols.length} symbols`);
      return symbol ?? fail(`is ${written[index]}, which the reader's enum ${reader.name} lacks; add it, or give the enum a "default"`);
    };
  }

  #primitive(reader: PrimitiveType | FixedType, writer: AvroType): Read {
    const { json, logicalTypes, longs } = this.#options;
    const read = storedReader(reader, writer);
    const logical = logicalTypes ? reader.logical : null;
    if (logical !== null)
      return (cursor) => {
        const stored = read(cursor);
        const value = logical.fromStored(stored as never);
        if (json) return value instanceof Date ? value.toISOString() : (value ?? stored);
        return value ?? fail(`is ${stored as bigint}, which is out of range for ${logical.name}; \`logicalTypes: false\` reads the number`);
      };
    if (reader.kind === "long" && longs === "bigint") return (cursor) => BigInt(read(cursor) as number | bigint);
    if (json && (reader.kind === "bytes" || reader.kind === "fixed")) return (cursor) => (read(cursor) as Buffer).toString("base64");
    if (json && (reader.kind === "float" || reader.kind === "double"))
      return (cursor) => {
        const value = read(cursor) as number;
        return !Number.isFinite(value) ? String(value) : reader.kind === "float" ? shortestFloat(value) : value;
      };
    return read;
  }
}

/** The float 0.1 is 0.10000000149011612 as a double. */
export function shortestFloat(value: number): number {
  for (let digits = 6; digits < 10; digits++) {
    const short = Number(value.toPrecision(digits));
    if (Math.fround(short) === value) return short;
  }
  return value;
}

function fail(reason: string): never {
  throw new Misfit(reason);
}

const CUT_OFF = "is cut off: the bytes end too early, or were written with another schema";

/** Returns what has just been read, unless the bytes ended before it did. */
function whole<Value>(cursor: Cursor, value: Value): Value {
  return cursor.pos <= cursor.buf.length ? value : fail(CUT_OFF);
}

function peek(read: Read): Read {
  return (cursor) => {
    const { pos } = cursor;
    const value = read(cursor);
    cursor.pos = pos;
    return value;
  };
}

function storedReader(reader: PrimitiveType | FixedType, writer: AvroType): Read {
  switch (reader.kind) {
    case "null":
      return () => null;
    case "boolean":
      return readBoolean;
    case "string":
      return readString;
    case "bytes":
      return (cursor) => cursor.readFixed(readLength(cursor));
    case "fixed":
      return (cursor) => whole(cursor, cursor.readFixed(reader.size));
    default:
      if (writer.kind === "int") return readInt;
      if (writer.kind === "long") return reader.kind === "long" ? readLong : (cursor) => Number(readLong(cursor));
      return writer.kind === "float" ? (cursor) => whole(cursor, cursor.readFloat()) : (cursor) => whole(cursor, cursor.readDouble());
  }
}

function readBoolean(cursor: Cursor): boolean {
  const byte = whole(cursor, cursor.buf[cursor.pos++]);
  return byte === 1 || (byte !== 0 && fail(`has the byte ${byte}, which is not a boolean`));
}

function readString(cursor: Cursor): string {
  const start = cursor.pos;
  const length = readLength(cursor);
  const { buf, pos } = cursor;
  // For short ASCII, a call into the runtime costs more than this. V8 keeps longer strings that are built so in pieces.
  if (length <= 12) {
    let text = "";
    let bits = 0;
    for (let at = pos; at < pos + length; at++) {
      bits |= buf[at] as number;
      text += String.fromCharCode(buf[at] as number);
    }
    cursor.pos = pos + length;
    if (bits < 0x80) return text;
  }
  cursor.pos = start;
  return cursor.readString();
}

function readLength(cursor: Cursor): number {
  const length = cursor.readLong();
  return length >= 0 && cursor.pos + length <= cursor.buf.length ? length : fail(CUT_OFF);
}

function readInt(cursor: Cursor): number {
  const value = whole(cursor, cursor.readLong());
  return (value | 0) === value ? value : fail("has a number that does not fit in 32 bits");
}

function readLong(cursor: Cursor): number | bigint {
  const start = cursor.pos;
  const value = whole(cursor, cursor.readLong());
  const length = cursor.pos - start;
  if (length < 8 || (length === 8 && Math.abs(value) < 2 ** 51)) return value;
  if (length > 10 || (length === 10 && cursor.buf.readUint8(start + 9) > 1)) fail("has a number that does not fit in 64 bits");
  cursor.pos = start;
  const long = cursor.unpackLongBytes().readBigInt64LE();
  return Number.isSafeInteger(Number(long)) ? Number(long) : long;
}

/** The number of items in the next block of an array or map; 0 at the end. */
function readBlockCount(cursor: Cursor): number {
  const count = Number(readLong(cursor));
  // A negative count is followed by the block's size in bytes.
  if (count < 0) readLong(cursor);
  return Math.abs(count);
}

function arrayReader(read: Read, written: AvroType): Read {
  const areNulls = written.kind === "null";
  return (cursor) => {
    const items: unknown[] = [];
    for (let count = readBlockCount(cursor); count > 0; count = readBlockCount(cursor)) {
      cursor.enter(count, areNulls);
      try {
        while (count-- > 0) items.push(read(cursor));
      } catch (error) {
        throw Misfit.within(error, `[${items.length}]`);
      }
      cursor.leave();
    }
    return items;
  };
}

function mapReader(read: Read): Read {
  return (cursor) => {
    const map: Record<string, unknown> = {};
    for (let count = readBlockCount(cursor); count > 0; count = readBlockCount(cursor)) {
      cursor.enter(count);
      while (count-- > 0) {
        const key = readString(cursor);
        try {
          const value = read(cursor);
          if (key === "__proto__") Object.defineProperty(map, key, { value, enumerable: true, writable: true, configurable: true });
          else map[key] = value;
        } catch (error) {
          throw Misfit.within(error, `.${key}`);
        }
      }
      cursor.leave();
    }
    return map;
  };
}
