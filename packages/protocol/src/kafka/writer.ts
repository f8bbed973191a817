import { dataView, writeInt64 } from "../batch/int64.ts";
import type { Uuid } from "../ids.ts";
import { isProducerIdField, type ProducerIdAliases } from "./producer-id-aliases.ts";
import type { UnknownTag } from "./schema.ts";

const SCRATCH_BYTES = 16 * 1024;
/** A scratch buffer that has grown beyond this size is replaced by a small one for the next frame. */
const MAX_KEPT_SCRATCH_BYTES = 1024 * 1024;
/** A byte field of this size or more becomes a part of the frame without being copied. */
const MIN_REFERENCED_BYTES = 1024;

const MIN_INT64 = new Uint8Array([0x80, 0, 0, 0, 0, 0, 0, 0]);
const MAX_INT64 = new Uint8Array([0x7f, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff]);

/** A large byte field that becomes a part of the frame without being copied. */
interface Reference {
  readonly bytes: Uint8Array;
  /** How many bytes of the scratch buffer come before it. */
  readonly at: number;
}

/**
 * Writes a frame. Small values are copied into a scratch buffer, large byte fields are referenced. The parameter `field` names the field
 * for error messages.
 */
export class Writer {
  #scratch = Buffer.allocUnsafeSlow(SCRATCH_BYTES);
  #dataView = dataView(this.#scratch);
  #at = 0;
  #references: Reference[] = [];
  /**
   * How many nested tagged fields are open. Inside one, even large byte fields are copied, because `endTag` measures and moves it in the
   * scratch buffer.
   */
  #tagDepth = 0;
  producerIds: ProducerIdAliases | undefined;

  bool(value: boolean, field: string): void {
    if (typeof value !== "boolean") throw unwritable(field, value, "true or false");
    this.#int8(value ? 1 : 0);
  }

  int8(value: number, field: string): void {
    if ((value << 24) >> 24 !== value) throw unwritable(field, value, "a whole number of 8 bits");
    this.#int8(value);
  }

  int16(value: number, field: string): void {
    if ((value << 16) >> 16 !== value) throw unwritable(field, value, "a whole number of 16 bits");
    this.#int16(value);
  }

  uint16(value: number, field: string): void {
    if ((value & 0xffff) !== value) throw unwritable(field, value, "a whole number from 0 to 65535");
    this.#int16(value);
  }

  int32(value: number, field: string): void {
    if ((value | 0) !== value) throw unwritable(field, value, "a whole number of 32 bits");
    this.#int32(value);
  }

  int64(value: number, field: string): void {
    if (!Number.isSafeInteger(value)) throw unwritable(field, value, "a safe integer");
    const at = this.#reserve(8);
    const id = this.producerIds?.idOf(value);
    if (id !== undefined && isProducerIdField(field)) this.#dataView.setBigInt64(at, id);
    else writeInt64(this.#dataView, at, value);
  }

  /** Writes the largest and smallest safe integer as the largest and smallest 64-bit number, and other values unchanged. */
  saturatingInt64(value: number, field: string): void {
    if (value === Number.MAX_SAFE_INTEGER) this.#copy(MAX_INT64);
    else if (value === Number.MIN_SAFE_INTEGER) this.#copy(MIN_INT64);
    else this.int64(value, field);
  }

  float64(value: number, field: string): void {
    if (typeof value !== "number") throw unwritable(field, value, "a number");
    const at = this.#reserve(8);
    this.#dataView.setFloat64(at, value);
  }

  uuid(value: Uuid, field: string): void {
    const at = this.#reserve(16);
    if (value.length !== 32 || this.#scratch.write(value, at, 16, "hex") !== 16)
      throw unwritable(field, value, "an id of 32 hexadecimal digits");
  }

  string(value: string, field: string): void {
    const bytes = stringBytes(value, field);
    if (bytes > 0x7fff) throw unwritable(field, `${bytes} bytes`, "at most 32767 bytes of text");
    this.#int16(bytes);
    this.#text(value, bytes);
  }

  nullableString(value: string | null, field: string): void {
    if (value === null) this.#int16(-1);
    else this.string(value, field);
  }

  compactString(value: string, field: string): void {
    const bytes = stringBytes(value, field);
    this.uvarint(bytes + 1);
    this.#text(value, bytes);
  }

  compactNullableString(value: string | null, field: string): void {
    if (value === null) this.uvarint(0);
    else this.compactString(value, field);
  }

  bytes(value: Uint8Array | readonly Uint8Array[], field: string): void {
    this.#int32(byteLength(value, field));
    this.#slices(value);
  }

  nullableBytes(value: Uint8Array | readonly Uint8Array[] | null, field: string): void {
    if (value === null) this.#int32(-1);
    else this.bytes(value, field);
  }

  compactBytes(value: Uint8Array | readonly Uint8Array[], field: string): void {
    this.uvarint(byteLength(value, field) + 1);
    this.#slices(value);
  }

  compactNullableBytes(value: Uint8Array | readonly Uint8Array[] | null, field: string): void {
    if (value === null) this.uvarint(0);
    else this.compactBytes(value, field);
  }

  /** Writes the marker before a nullable struct, and returns whether the struct must be written after it. */
  present(value: object | null): boolean {
    this.#int8(value === null ? -1 : 1);
    return value !== null;
  }

  /** Writes the number of items of an array and returns it. The nullable variants write the null marker for null and return 0. */
  count(items: readonly unknown[], field: string): number {
    const count = itemCount(items, field);
    this.#int32(count);
    return count;
  }

  nullableCount(items: readonly unknown[] | null, field: string): number {
    if (items !== null) return this.count(items, field);
    this.#int32(-1);
    return 0;
  }

  compactCount(items: readonly unknown[], field: string): number {
    const count = itemCount(items, field);
    this.uvarint(count + 1);
    return count;
  }

  compactNullableCount(items: readonly unknown[] | null, field: string): number {
    if (items !== null) return this.compactCount(items, field);
    this.uvarint(0);
    return 0;
  }

  /** Starts a tagged field. Pass the result to {@link endTag}. */
  beginTag(tag: number): number {
    this.uvarint(tag);
    this.#tagDepth++;
    return this.#at;
  }

  /** Ends a tagged field: moves its bytes to make room for its size, which comes before them but is known only now. */
  endTag(from: number): void {
    const size = this.#at - from;
    const prefixBytes = uvarintBytes(size);
    this.#reserve(prefixBytes);
    this.#scratch.copyWithin(from + prefixBytes, from, from + size);
    this.#at = from;
    this.uvarint(size);
    this.#at = from + prefixBytes + size;
    this.#tagDepth--;
  }

  /**
   * Writes unknown tagged fields, starting with `tags[firstIndex]` and stopping at the first tag that is `stopTag` or higher. Tags must be
   * written in ascending order, so the caller writes its known field `stopTag` next and then continues.
   * @returns the index of the first field that was not written
   */
  unknownTags(tags: readonly UnknownTag[], firstIndex: number, stopTag: number): number {
    let next = firstIndex;
    for (; next < tags.length; next++) {
      const { tag, bytes } = tags[next] as UnknownTag;
      if (tag >= stopTag) break;
      this.uvarint(tag);
      this.uvarint(bytes.length);
      this.#copy(bytes);
    }
    return next;
  }

  uvarint(value: number): void {
    let at = this.#reserve(uvarintBytes(value));
    let rest = value;
    for (; rest >= 128; rest >>>= 7) this.#scratch[at++] = (rest & 127) | 128;
    this.#scratch[at] = rest;
  }

  /**
   * Returns the parts of the frame: pieces of the scratch buffer's content, with the referenced byte fields between them. Call `reset`
   * afterwards.
   */
  finish(): Uint8Array[] {
    // The next frame reuses the scratch buffer, so its bytes are copied. The copy is a Buffer, because a socket would have to convert a
    // plain Uint8Array. A small copy keeps a slab of Node's shared pool alive, which is fine because frames are short-lived.
    const copied = Buffer.from(this.#scratch.subarray(0, this.#at));
    const parts: Uint8Array[] = [];
    let from = 0;
    for (const { bytes, at } of this.#references) {
      if (at > from) parts.push(copied.subarray(from, at));
      parts.push(bytes);
      from = at;
    }
    if (from < this.#at) parts.push(from === 0 ? copied : copied.subarray(from));
    return parts;
  }

  reset(): void {
    if (this.#scratch.length > MAX_KEPT_SCRATCH_BYTES) this.#allocateScratch(SCRATCH_BYTES);
    this.#at = 0;
    this.#tagDepth = 0;
    if (this.#references.length > 0) this.#references = [];
  }

  #slices(value: Uint8Array | readonly Uint8Array[]): void {
    if (value instanceof Uint8Array) this.#slice(value);
    else for (const slice of value) this.#slice(slice);
  }

  #slice(bytes: Uint8Array): void {
    if (bytes.length < MIN_REFERENCED_BYTES || this.#tagDepth > 0) this.#copy(bytes);
    else this.#references.push({ bytes, at: this.#at });
  }

  #copy(bytes: Uint8Array): void {
    const at = this.#reserve(bytes.length);
    this.#scratch.set(bytes, at);
  }

  // In the methods below `#reserve` must be called before `#dataView` or `#scratch` are used, because it may replace them by larger ones.

  #int8(value: number): void {
    const at = this.#reserve(1);
    this.#dataView.setInt8(at, value);
  }

  #int16(value: number): void {
    const at = this.#reserve(2);
    this.#dataView.setInt16(at, value);
  }

  #int32(value: number): void {
    const at = this.#reserve(4);
    this.#dataView.setInt32(at, value);
  }

  #text(value: string, bytes: number): void {
    const at = this.#reserve(bytes);
    // Equal lengths mean ASCII. For short text a loop is faster than `Buffer.write`.
    if (bytes === value.length && bytes <= 32) for (let i = 0; i < bytes; i++) this.#scratch[at + i] = value.charCodeAt(i);
    else this.#scratch.write(value, at, bytes);
  }

  /** Advances by `bytes`, growing the scratch buffer if necessary, and returns the position at which to write them. */
  #reserve(bytes: number): number {
    const at = this.#at;
    if (at + bytes > this.#scratch.length) {
      const smaller = this.#scratch;
      this.#allocateScratch(Math.max(2 * smaller.length, at + bytes));
      smaller.copy(this.#scratch, 0, 0, at);
    }
    this.#at = at + bytes;
    return at;
  }

  #allocateScratch(length: number): void {
    this.#scratch = Buffer.allocUnsafeSlow(length);
    this.#dataView = dataView(this.#scratch);
  }
}

function stringBytes(value: string, field: string): number {
  if (typeof value !== "string") throw unwritable(field, value, "text");
  return Buffer.byteLength(value);
}

function byteLength(value: Uint8Array | readonly Uint8Array[], field: string): number {
  if (value instanceof Uint8Array) return value.length;
  if (!Array.isArray(value)) throw unwritable(field, value, "bytes");
  let length = 0;
  for (const slice of value as readonly Uint8Array[]) length += slice.length;
  return length;
}

function itemCount(items: readonly unknown[], field: string): number {
  if (!Array.isArray(items)) throw unwritable(field, items, "an array");
  return items.length;
}

function uvarintBytes(value: number): number {
  if (value < 2 ** 7) return 1;
  if (value < 2 ** 14) return 2;
  if (value < 2 ** 21) return 3;
  return value < 2 ** 28 ? 4 : 5;
}

function unwritable(field: string, value: unknown, wanted: string): Error {
  return new Error(`Invariant broken: ${field} cannot be written: ${String(value)} is not ${wanted}`);
}
