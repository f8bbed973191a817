import { readInt64, dataView } from "../batch/int64.ts";
import { view } from "../bytes.ts";
import { UUID_BYTES, type Uuid } from "../ids.ts";
import { readLenientText } from "../text.ts";
import { MAX_TAGS } from "./limits.ts";
import { MalformedFrame } from "./malformed-frame.ts";
import { isProducerIdField } from "./producer-id-aliases.ts";
import type { UnknownTag } from "./schema.ts";

/**
 * Reads the fields of an untrusted frame. Lengths and counts are compared with the rest of the frame before memory is allocated. The
 * parameter `field` names the field for error messages.
 */
export class Reader {
  readonly #bytes: Uint8Array;
  readonly #dataView: DataView;
  readonly #messageName: string;
  #buffer: Buffer | null = null;
  /** How many more array items the message may have, over all of its arrays. */
  #itemsLeft: number;
  #at: number;
  #end: number;
  /** Gets the producer ids that are not safe integers. Without it they are malformed. */
  aliasProducerId: ((id: bigint) => number) | undefined;

  constructor(bytes: Uint8Array, at: number, messageName: string, maxItems: number) {
    this.#bytes = bytes;
    this.#dataView = dataView(bytes);
    this.#messageName = messageName;
    this.#itemsLeft = maxItems;
    this.#at = at;
    this.#end = bytes.length;
  }

  /** The position of the next byte to read. */
  get at(): number {
    return this.#at;
  }

  /** Checks that the whole frame was read. */
  finish(): void {
    if (this.#at !== this.#end) throw this.#malformed("end", `${this.#end - this.#at} bytes are left after the last field`);
  }

  bool(field: string): boolean {
    return this.#dataView.getInt8(this.#advance(1, field)) !== 0;
  }

  int8(field: string): number {
    return this.#dataView.getInt8(this.#advance(1, field));
  }

  int16(field: string): number {
    return this.#dataView.getInt16(this.#advance(2, field));
  }

  uint16(field: string): number {
    return this.#dataView.getUint16(this.#advance(2, field));
  }

  int32(field: string): number {
    return this.#dataView.getInt32(this.#advance(4, field));
  }

  int64(field: string): number {
    const value = readInt64(this.#dataView, this.#advance(8, field));
    if (Number.isSafeInteger(value)) return value;
    const exact = this.#dataView.getBigInt64(this.#at - 8);
    if (this.aliasProducerId !== undefined && isProducerIdField(field)) return this.aliasProducerId(exact);
    throw this.#malformed(field, `${exact} exceeds ±(2^53 - 1)`);
  }

  /** Reads a 64-bit number and clamps it to the safe integers. */
  saturatingInt64(field: string): number {
    const value = readInt64(this.#dataView, this.#advance(8, field));
    return Math.max(Number.MIN_SAFE_INTEGER, Math.min(Number.MAX_SAFE_INTEGER, value));
  }

  float64(field: string): number {
    return this.#dataView.getFloat64(this.#advance(8, field));
  }

  uuid(field: string): Uuid {
    const from = this.#advance(UUID_BYTES, field);
    // Buffer.toString is the fastest way to hexadecimal digits. The Buffer is created only for messages with ids.
    this.#buffer ??= Buffer.from(this.#bytes.buffer, this.#bytes.byteOffset, this.#bytes.length);
    return this.#buffer.toString("hex", from, from + UUID_BYTES) as Uuid;
  }

  string(field: string): string {
    return this.#text(this.#notNull(this.int16(field), field), field);
  }

  nullableString(field: string): string | null {
    const length = this.int16(field);
    return length === -1 ? null : this.#text(length, field);
  }

  compactString(field: string): string {
    return this.#text(this.#notNull(this.uvarint(field) - 1, field), field);
  }

  compactNullableString(field: string): string | null {
    const length = this.uvarint(field) - 1;
    return length === -1 ? null : this.#text(length, field);
  }

  bytes(field: string): Uint8Array {
    return this.#view(this.#notNull(this.int32(field), field), field);
  }

  /** As in Kafka, any negative length means null. */
  nullableBytes(field: string): Uint8Array | null {
    const length = this.int32(field);
    return length < 0 ? null : this.#view(length, field);
  }

  compactBytes(field: string): Uint8Array {
    return this.#view(this.#notNull(this.uvarint(field) - 1, field), field);
  }

  compactNullableBytes(field: string): Uint8Array | null {
    const length = this.uvarint(field) - 1;
    return length === -1 ? null : this.#view(length, field);
  }

  /** Reads the marker before a nullable struct: whether the struct is present or null. */
  present(field: string): boolean {
    const marker = this.int8(field);
    if (marker !== 1 && marker !== -1) throw this.#malformed(field, `the null marker ${marker} is neither 1 (present) nor -1 (null)`);
    return marker === 1;
  }

  /** Reads the number of items of an array.
   * @param itemBytes the minimum size of an item */
  count(itemBytes: number, field: string): number {
    return this.#checkCount(this.#notNull(this.int32(field), field), itemBytes, field);
  }

  /** The same as {@link count} for a nullable array; -1 means null. */
  nullableCount(itemBytes: number, field: string): number {
    return this.#checkCount(this.int32(field), itemBytes, field);
  }

  compactCount(itemBytes: number, field: string): number {
    return this.#checkCount(this.#notNull(this.uvarint(field) - 1, field), itemBytes, field);
  }

  compactNullableCount(itemBytes: number, field: string): number {
    return this.#checkCount(this.uvarint(field) - 1, itemBytes, field);
  }

  tagCount(field: string): number {
    const count = this.uvarint(field);
    if (count > MAX_TAGS) throw this.#malformed(field, `${count} tagged fields, at most ${MAX_TAGS} are allowed`);
    return count;
  }

  /** Reads the tag of the next tagged field, which must be greater than `previous`. */
  tag(previous: number, field: string): number {
    const tag = this.uvarint(field);
    if (tag <= previous) throw this.#malformed(field, `tag ${tag} comes after tag ${previous}, but tags must be in ascending order`);
    return tag;
  }

  /** Starts reading a tagged field: reads its size and limits reading to that many bytes.
   * @returns the previous end of the input, to pass to {@link leave} */
  enter(field: string): number {
    const outer = this.#end;
    const size = this.uvarint(field);
    this.#end = this.#advance(size, field) + size;
    this.#at = this.#end - size;
    return outer;
  }

  /** Finishes a tagged field: checks that all of it was read, and restores the end of the input that {@link enter} returned. */
  leave(outer: number, field: string): void {
    if (this.#at !== this.#end) throw this.#malformed(field, `${this.#end - this.#at} bytes are left in the tagged field`);
    this.#end = outer;
  }

  /** Skips the current tagged field, whose tag is not known, and adds its bytes to `unknown` without copying them.
   * @returns `unknown`, or a new list if `unknown` is undefined */
  keep(unknown: UnknownTag[] | undefined, tag: number): UnknownTag[] {
    const kept = { tag, bytes: view(this.#bytes, this.#at, this.#end) };
    this.#at = this.#end;
    if (unknown === undefined) return [kept];
    unknown.push(kept);
    return unknown;
  }

  uvarint(field: string): number {
    const first = this.#bytes[this.#advance(1, field)] as number;
    if (first < 128) return first;
    let value = first & 127;
    for (let shift = 7; shift < 35; shift += 7) {
      const byte = this.#bytes[this.#advance(1, field)] as number;
      // The fifth byte may add only three bits, so that the value fits into 31 bits.
      if (shift === 28 && byte > 7) break;
      value |= (byte & 127) << shift;
      if (byte < 128) return value;
    }
    throw this.#malformed(field, `a length of more than 31 bits before byte ${this.#at}`);
  }

  #text(length: number, field: string): string {
    const from = this.#advance(length, field);
    return readLenientText(this.#bytes, from, from + length);
  }

  #view(length: number, field: string): Uint8Array {
    const from = this.#advance(length, field);
    return view(this.#bytes, from, from + length);
  }

  #checkCount(count: number, itemBytes: number, field: string): number {
    if (count <= 0) {
      if (count < -1) throw this.#malformed(field, `a count of ${count}`);
      return count;
    }
    if (count * itemBytes > this.#end - this.#at)
      throw this.#malformed(
        field,
        `${count} items of at least ${itemBytes} bytes announced at byte ${this.#at}, ${this.#end - this.#at} bytes left`,
      );
    this.#itemsLeft -= count;
    if (this.#itemsLeft < 0) throw this.#malformed(field, `${-this.#itemsLeft} more items than one message may have`);
    return count;
  }

  #notNull(length: number, field: string): number {
    if (length === -1) throw this.#malformed(field, "null, which this version does not allow");
    return length;
  }

  /** Advances by `length` bytes and returns the position of the first one. */
  #advance(length: number, field: string): number {
    const from = this.#at;
    if (length < 0 || length > this.#end - from)
      throw this.#malformed(field, `${length} bytes announced at byte ${from}, ${this.#end - from} left`);
    this.#at = from + length;
    return from;
  }

  #malformed(field: string, what: string): MalformedFrame {
    return new MalformedFrame(`Cannot read the ${this.#messageName}: ${field}: ${what}`);
  }
}
