import { asBuffer } from "@ottla/runtime";
import { Misfit } from "../misfit.ts";
import { branchChooser, isBase64, isScalar, longFromText } from "./branch-choice.ts";
import { branchName, guessCheck, holdsLookalikes, lookalikes, ReadBranch, withNotedBranches } from "./branches.ts";
import { Cursor, generate, itemLimit, tooManyItems, type ValueOptions } from "./cursor.ts";
import { asLong, isDefaultOf, jsonDouble } from "./defaults.ts";
import { ExactNumber, type Json, type JsonObject, WholeFloat } from "./exact-json.ts";
import { mustBe, explained } from "./misfit.ts";
import {
  abbreviate,
  type AvroType,
  type CollectionType,
  describeType,
  type EnumType,
  type FixedType,
  type PrimitiveType,
  type RecordType,
  type UnionType,
} from "./model.ts";

/** @throws Misfit */
type Write = (cursor: Cursor, value: unknown) => void;

/** @returns a function that returns new bytes, of which the first `start` are left to the caller, or throws ValueError */
export function createEncoder(type: AvroType, options: ValueOptions): (value: unknown, start: number) => Uint8Array {
  const writeValue = new Compiler(options).compile(type);
  const write: Write = (cursor, value) => {
    const start = cursor.pos;
    writeValue(cursor, value);
    // What could not be read is not sent.
    const limit = itemLimit(cursor.pos - start);
    if (cursor.items > limit) throw tooManyItems(limit);
  };
  return (value, start) => {
    try {
      return toBytes(write, value, start);
    } catch (error) {
      throw explained(error, "write");
    }
  };
}

/** Continues a sentence that starts with the property. */
export function notAFieldOf({ name, fields }: RecordType): string {
  return `is not in ${name}, which has ${abbreviate(fields.map((field) => field.name).join(", "))}`;
}

export function rejectUnknownField(name: string, record: RecordType): never {
  throw Misfit.within(new Misfit(notAFieldOf(record)), `.${name}`);
}

/** @throws Misfit if it is beyond the limits */
export function encodeDefault(type: AvroType, value: Json): Buffer {
  return toBytes((cursor) => writeDefault(cursor, type, value), null, 0);
}

interface Branch {
  readonly type: AvroType;
  readonly index: number;
  readonly write: Write;
}

const SCRATCH_BYTES = 64 << 10;
/** Null while it is in use: a getter of the value might encode another value. */
let spareScratch: Buffer | null = null;

function toBytes(write: Write, value: unknown, start: number): Buffer {
  const scratch = spareScratch ?? Buffer.allocUnsafeSlow(SCRATCH_BYTES);
  spareScratch = null;
  try {
    const cursor = new Cursor(scratch, 0);
    write(cursor, value);
    const length = cursor.pos;
    const bytes = Buffer.allocUnsafe(start + length);
    if (length <= 64) for (let at = 0; at < length; at++) bytes[start + at] = scratch[at] as number;
    else if (length <= SCRATCH_BYTES) scratch.copy(bytes, start, 0, length);
    else {
      const again = new Cursor(bytes, start);
      write(again, value);
      if (again.pos !== bytes.length) throw new Misfit("changed while it was written");
    }
    return bytes;
  } finally {
    spareScratch = scratch;
  }
}

class Compiler {
  readonly #options: ValueOptions;
  readonly #named = new Map<AvroType, Write>();
  /** Fields are compiled from a queue, because records can use each other in cycles and in long chains. */
  readonly #pending: (() => void)[] = [];

  constructor(options: ValueOptions) {
    this.#options = options;
  }

  compile(type: AvroType): Write {
    const write = this.#type(type);
    for (const finish of this.#pending) finish();
    return write;
  }

  #type(type: AvroType): Write {
    const write = this.#writerOf(type);
    if (!this.#options.json || type.kind === "union") return write;
    // The branches that come with JSON may be those of another schema, which has a union here.
    return (cursor, value) => write(cursor, value instanceof ReadBranch ? value.value : value);
  }

  #writerOf(type: AvroType): Write {
    switch (type.kind) {
      case "array":
        return this.#noted(type, arrayWriter(this.#type(type.items), type.items));
      case "map":
        return this.#noted(type, mapWriter(this.#type(type.items)));
      case "union":
        return this.#union(type);
      case "record":
      case "enum": {
        const write = this.#named.get(type) ?? (type.kind === "record" ? this.#noted(type, this.#record(type)) : enumWriter(type));
        this.#named.set(type, write);
        return write;
      }
      default: {
        const logical = this.#options.logicalTypes ? type.logical : null;
        const write = primitiveWriter(type, this.#options.json && logical === null);
        const converting: Write = logical === null ? write : (cursor, value) => write(cursor, logical.toStored(value));
        return this.#options.json
          ? (cursor, value) => converting(cursor, value instanceof WholeFloat ? Number(value.text) : value)
          : converting;
      }
    }
  }

  #noted(holder: RecordType | CollectionType, write: Write): Write {
    if (!holdsLookalikes(holder, this.#options)) return write;
    const fields = holder.kind === "record" ? holder.fields.filter(({ type }) => lookalikes(type, this.#options).length > 0) : null;
    const names = fields && new Set(fields.map(({ name }) => name));
    const isWanted = (key: string): boolean => names?.has(key) ?? true;
    return (cursor, value) => write(cursor, withNotedBranches(value, isWanted));
  }

  #record(type: RecordType): Write {
    const writers: Write[] = [];
    this.#pending.push(() => {
      for (const field of type.fields) writers.push(this.#type(field.type));
    });
    const statements = type.fields.map((field, at) => {
      const key = JSON.stringify(field.name);
      // Every object inherits `constructor`, `toString` and `__proto__`.
      const get = field.name in Object.prototype ? `Object.hasOwn(value, ${key}) ? value[${key}] : undefined` : `value[${key}]`;
      const orDefault =
        field.default === undefined ? "" : `if (item === undefined) writeDefault(cursor, fields[${at}].type, fields[${at}].default); else`;
      return `at = ${at}; item = ${get}; ${orDefault} writers[${at}](cursor, item);`;
    });
    const names = new Set(type.fields.map(({ name }) => name));
    const { onUnknownField } = this.#options;
    const check = (value: unknown): void => {
      if (!isObject(value)) throw mustBe(`an object (${type.name})`, value);
      if (onUnknownField === undefined) return;
      let at = 0;
      // Properties usually come in the order of the fields, which saves looking them up.
      for (const key in value)
        if (key !== type.fields[at++]?.name && !names.has(key) && key !== "$type" && Object.hasOwn(value, key) && value[key] !== undefined)
          onUnknownField(key, type);
    };
    return generate(
      `(cursor, value) => {
        check(value);
        cursor.enter(${type.fields.length});
        let at, item;
        try { ${statements.join("\n")} } catch (error) { throw within(error, "." + fields[at].name); }
        cursor.leave();
      }`,
      { check, writers, writeDefault, fields: type.fields, within: Misfit.within },
    );
  }

  #union(union: UnionType): Write {
    const all = union.branches.map((type, index) => ({ type, index, write: this.#type(type) }));
    const nullIndex = union.branches.findIndex(({ kind }) => kind === "null");
    const others = all.filter(({ index }) => index !== nullIndex);
    const objects = others.filter(({ type }) => type.kind === "record" || type.kind === "map");
    const array = others.find(({ type }) => type.kind === "array");
    const only = others.length === 1 ? others[0] : undefined;
    const scalars = others.filter(({ type }) => isScalar(type));
    const byName = new Map<unknown, Branch>(scalars.length < 2 ? [] : scalars.map((branch) => [branchName(branch.type), branch]));
    const byType = new Map<AvroType | undefined, Branch>(scalars.map((branch) => [branch.type, branch]));
    const choose = branchChooser(union, this.#options);
    const { onGuessedBranch } = this.#options;
    const isGuess = guessCheck(union, this.#options);
    const expected = abbreviate(describeType(union));
    return (cursor, given) => {
      if (given == null && nullIndex >= 0) return cursor.writeLong(nullIndex);
      const noted = given instanceof ReadBranch ? given : null;
      const value = noted === null ? given : noted.value;
      // Another codec may have read the value, so that this union need not have its branch.
      const former = noted === null ? undefined : byName.get(noted.name);
      if (former !== undefined && tryBranch(cursor, former, value)) return;
      const tagged = byName.size > 0 && isObject(value) && "value" in value ? byName.get(value.$type) : undefined;
      const branch = tagged ?? only ?? (Array.isArray(value) ? array : isObject(value) ? objectBranch(objects, value) : undefined);
      if (branch !== undefined) {
        cursor.writeLong(branch.index);
        return branch.write(cursor, tagged === undefined ? value : (value as { value: unknown }).value);
      }
      const chosen = byType.get(choose(value));
      if (chosen === undefined) throw mustBe(expected, value);
      cursor.writeLong(chosen.index);
      chosen.write(cursor, value);
      if (onGuessedBranch !== undefined && isGuess(chosen.type)) onGuessedBranch(union);
    };
  }
}

function tryBranch(cursor: Cursor, { index, write }: Branch, value: unknown): boolean {
  const start = cursor.pos;
  try {
    cursor.writeLong(index);
    write(cursor, value);
    return true;
  } catch (error) {
    if (!(error instanceof Misfit)) throw error;
    cursor.pos = start;
    return false;
  }
}

/** The record that `$type` names, or the only one that has the value's properties, or else the map. */
function objectBranch(branches: readonly Branch[], value: Record<string, unknown>): Branch | undefined {
  if (branches.length <= 1) return branches[0];
  const named = branches.find(({ type }) => type.kind === "record" && type.name === value.$type);
  if (named !== undefined) return named;
  const keys = Object.keys(value).filter((key) => value[key] !== undefined);
  const map = branches.find(({ type }) => type.kind === "map");
  // A record beside a map always needs its `$type`, or a map that was read could be written back as a record.
  if (map !== undefined) return map;
  const fitting = branches.filter(({ type }) => type.kind === "record" && hasShape(type, keys));
  if (fitting.length === 1) return fitting[0];
  const names = branches.flatMap(({ type }) => (type.kind === "record" ? [`"${type.name}"`] : []));
  throw Misfit.within(mustBe(`one of ${abbreviate(names.join(", "))}`, value.$type), ".$type");
}

function hasShape({ fields }: RecordType, keys: readonly string[]): boolean {
  const given = new Set(keys);
  const isOptional = (type: AvroType): boolean => type.kind === "union" && type.branches.some(({ kind }) => kind === "null");
  return fields.every((field) => given.delete(field.name) || field.default !== undefined || isOptional(field.type)) && given.size === 0;
}

function isObject(value: unknown): value is Record<string, unknown> {
  if (typeof value !== "object" || value === null) return false;
  if (value.constructor === Object) return true;
  return !(Array.isArray(value) || ArrayBuffer.isView(value) || [Date, Map, Set, ExactNumber].some((type) => value instanceof type));
}

function arrayWriter(write: Write, items: AvroType): Write {
  const areNulls = items.kind === "null";
  return (cursor, value) => {
    if (!Array.isArray(value)) throw mustBe("an array", value);
    const { length } = value;
    cursor.enter(length, areNulls);
    if (length > 0) cursor.writeLong(length);
    let at = 0;
    try {
      for (; at < length; at++) write(cursor, value[at]);
    } catch (error) {
      throw Misfit.within(error, `[${at}]`);
    }
    cursor.writeLong(0);
    cursor.leave();
  };
}

function mapWriter(write: Write): Write {
  return (cursor, value) => {
    if (!isObject(value)) throw mustBe("a plain object", value);
    const keys = Object.keys(value);
    cursor.enter(keys.length);
    if (keys.length > 0) cursor.writeLong(keys.length);
    for (const key of keys) {
      writeString(cursor, key);
      try {
        write(cursor, value[key]);
      } catch (error) {
        throw Misfit.within(error, `.${key}`);
      }
    }
    cursor.writeLong(0);
    cursor.leave();
  };
}

function enumWriter({ symbols }: EnumType): Write {
  const indexes = new Map<unknown, number>([...symbols].map((symbol, index) => [symbol, index]));
  const expected = `one of ${abbreviate([...symbols].join(", "))}`;
  return (cursor, value) => {
    const index = indexes.get(value);
    if (index === undefined) throw mustBe(expected, value);
    cursor.writeLong(index);
  };
}

function primitiveWriter(type: PrimitiveType | FixedType, json: boolean): Write {
  switch (type.kind) {
    case "null":
      return (_, value) => {
        if (value != null) throw mustBe("null", value);
      };
    case "boolean":
      return writeBoolean;
    case "int":
      return writeInt;
    case "long":
      return json ? (cursor, value) => writeLong(cursor, typeof value === "string" ? longFromText(value) : value) : writeLong;
    case "float":
    case "double": {
      const write = type.kind === "float" ? writeFloat : writeDouble;
      return json ? (cursor, value) => write(cursor, jsonDouble(value) ?? value) : write;
    }
    case "string":
      return writeString;
    case "bytes":
    case "fixed":
      return (cursor, value) => {
        const bytes = json ? fromBase64(value) : value;
        if (!(bytes instanceof Uint8Array)) throw mustBe("a Uint8Array", value);
        if (type.kind !== "fixed") return cursor.writeBytes(asBuffer(bytes));
        if (bytes.length !== type.size) throw mustBe(`${type.size} bytes`, bytes);
        cursor.writeFixed(asBuffer(bytes));
      };
  }
}

function fromBase64(value: unknown): Buffer {
  if (!isBase64(value)) throw mustBe("bytes in base64", value);
  return Buffer.from(value, "base64");
}

function writeBoolean(cursor: Cursor, value: unknown): void {
  if (typeof value !== "boolean") throw mustBe("true or false", value);
  cursor.writeBoolean(value);
}

function writeInt(cursor: Cursor, value: unknown): void {
  if (typeof value !== "number" || (value | 0) !== value) throw mustBe("an int (a whole number of 32 bits)", value);
  cursor.writeLong(value);
}

function writeLong(cursor: Cursor, value: unknown): void {
  const long = asLong(value);
  if (long === undefined) throw mustBe("a long (a whole number of 64 bits, as a bigint beyond 2^53)", value);
  const number = Number(long);
  if (Math.abs(number) < 2 ** 52) return cursor.writeLong(number);
  const bytes = Buffer.allocUnsafe(8);
  bytes.writeBigInt64LE(BigInt(long));
  cursor.packLongBytes(bytes);
}

function writeFloat(cursor: Cursor, value: unknown): void {
  if (typeof value !== "number" || Number.isFinite(value) !== Number.isFinite(Math.fround(value)))
    throw mustBe("a float (a number up to 3.4e38)", value);
  cursor.writeFloat(value);
}

function writeDouble(cursor: Cursor, value: unknown): void {
  if (typeof value !== "number") throw mustBe("a number", value);
  cursor.writeDouble(value);
}

function writeString(cursor: Cursor, value: unknown): void {
  if (typeof value !== "string") throw mustBe("a string", value);
  const { buf, pos } = cursor;
  const { length } = value;
  // Short ASCII needs no call to measure it, and its length takes one byte.
  if (length < 64 && pos + length < buf.length) {
    let bits = 0;
    for (let at = 0; at < length; at++) bits |= buf[pos + 1 + at] = value.charCodeAt(at);
    if (bits < 0x80) {
      buf[pos] = length << 1;
      cursor.pos = pos + 1 + length;
      return;
    }
  }
  // avsc would write half of a surrogate pair as invalid UTF-8.
  cursor.writeString(value.toWellFormed());
}

/** A default is JSON of the underlying type, with bytes as code points. It has been validated with the schema. */
function writeDefault(cursor: Cursor, type: AvroType, value: Json): void {
  const step = (): void => {
    cursor.enter(1);
    cursor.leave();
  };
  const collection = ({ items }: CollectionType): Write => {
    return (cursor, item) => writeDefault(cursor, items, item as Json);
  };
  switch (type.kind) {
    case "union": {
      const index = type.branches.findIndex((branch) => isDefaultOf(branch, value, step));
      cursor.writeLong(index);
      return writeDefault(cursor, type.branches[index] as AvroType, value);
    }
    case "record": {
      const given = value as JsonObject;
      cursor.enter(type.fields.length);
      for (const field of type.fields)
        writeDefault(cursor, field.type, (Object.hasOwn(given, field.name) ? given[field.name] : field.default) as Json);
      return cursor.leave();
    }
    case "array":
      return arrayWriter(collection(type), type.items)(cursor, value);
    case "map":
      return mapWriter(collection(type))(cursor, value);
    case "enum":
      return cursor.writeLong([...type.symbols].indexOf(value as string));
    case "bytes":
    case "fixed":
      return primitiveWriter(type, false)(cursor, Buffer.from(value as string, "latin1"));
    default:
      return primitiveWriter(type, true)(cursor, value);
  }
}
