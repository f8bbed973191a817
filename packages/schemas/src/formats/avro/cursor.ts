// avsc reads and writes the primitive values. Its composite types are not used: they allocate whatever length an array claims, let a
// field or key `__proto__` replace a prototype, put type names into generated code, and reject names such as `constructor`.

// @ts-expect-error avsc declares no types for this file.
import avscUtils from "avsc/lib/utils.js";
import { schemaLimits } from "../limits.ts";
import { Misfit } from "../misfit.ts";
import type { AvroType, RecordType, UnionType } from "./model.ts";

/** Past the end of `buf`, the methods only move `pos`. */
interface Tap {
  buf: Buffer;
  pos: number;
  /** Exact up to 2^52. */
  readLong(): number;
  readFloat(): number;
  readDouble(): number;
  readString(): string;
  readFixed(length: number): Buffer;
  /** @returns 8 bytes, little-endian */
  unpackLongBytes(): Buffer;
  writeBoolean(value: boolean): void;
  /** Exact up to 2^52. */
  writeLong(value: number): void;
  writeFloat(value: number): void;
  writeDouble(value: number): void;
  writeString(value: string): void;
  writeBytes(value: Buffer): void;
  writeFixed(value: Buffer): void;
  packLongBytes(littleEndian: Buffer): void;
}

const Tap: new (buf: Buffer, pos: number) => Tap = avscUtils.Tap;
const { valueItems, valueNesting } = schemaLimits;
const MAX_BYTES = 256 << 20;

/** Empty records take no bytes, so without this a few bytes could stand for a million objects, which take seconds to build and print. */
const ITEMS = { free: 100_000, perByte: 256 };

/** How many items and fields a value of this size may have. */
export function itemLimit(bytes: number): number {
  return Math.min(valueItems, ITEMS.free + ITEMS.perByte * bytes);
}

export function tooManyItems(limit: number): Misfit {
  return new Misfit(`exceeds the limit of ${limit} items and fields in one value${limit < valueItems ? " of so few bytes" : ""}`);
}

/** A position in one value's bytes, with what the value has used of the limits. */
export class Cursor extends Tap {
  #allItems = 0;
  /** Without the items of arrays of nulls, which cost little. */
  items = 0;
  maxItems: number = valueItems;
  depth = 0;
  /** How many branches have been noted. */
  notes = 0;

  /** Starts a record, array or map, or a further block of one. */
  enter(items: number, areNulls = false): void {
    if ((this.#allItems += items) > valueItems) throw tooManyItems(valueItems);
    if (!areNulls && (this.items += items) > this.maxItems) throw tooManyItems(this.maxItems);
    if (++this.depth > valueNesting) throw new Misfit(`is nested more than ${valueNesting} deep`);
    if (this.pos > MAX_BYTES) throw new Misfit(`exceeds the limit of ${MAX_BYTES} bytes in one value`);
  }

  leave(): void {
    this.depth--;
  }
}

/** How values look in JavaScript. */
export interface ValueOptions {
  /** Only what JSON can hold: bytes are base64, and a Date or NaN is text. */
  readonly json: boolean;
  readonly logicalTypes: boolean;
  readonly longs: "auto" | "bigint";
  /** Called for each property of a value that is no field of its record. Without it they are ignored.
   * @throws Misfit */
  readonly onUnknownField?: ((name: string, record: RecordType) => void) | undefined;
  /** Whether a value that looks like those of another branch of its union is read as `{ $type, value }`. */
  readonly tagsBranches?: boolean;
  /** Whether such a value has its branch noted instead, if it would be written to another. */
  readonly notesBranches?: boolean;
  /** Called when a value without a note is written to a branch, and the process has read values that this would move. */
  readonly onGuessedBranch?: (union: UnionType) => void;
  /** Called for each value in JSON that would be written to another branch. It is read as a `ReadBranch`. */
  readonly onLostBranch?: (union: UnionType, branch: AvroType) => void;
}

/** Code of its own for each record lets V8 inline the fields. Of a schema, only names go into `body`, and only as string literals. */
export function generate<Result>(body: string, constants: Record<string, unknown>): Result {
  // oxlint-disable-next-line typescript/no-implied-eval
  return new Function(...Object.keys(constants), `"use strict"; return ${body}`)(...Object.values(constants));
}
