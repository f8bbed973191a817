import { isUtf8 } from "node:buffer";
import { schemaLimits } from "../limits.ts";
import { Misfit } from "../misfit.ts";
import { beyondLimits } from "./misfit.ts";

const scratch = new DataView(new ArrayBuffer(8));
const { fromCharCode } = String;
/** What `toString` calls, without its checks and without the need for a Buffer. */
const { utf8Slice } = Buffer.prototype as { utf8Slice: (this: Uint8Array, start: number, end: number) => string };

/** Reads the values of one record. A method for a scalar has the name of its type. */
export class WireReader {
  pos: number;
  /** How many more fields the record's messages may have. */
  fieldsLeft: number = schemaLimits.valueItems;
  readonly #bytes: Uint8Array;
  /** The upper half of the last long varint. */
  #high = 0;

  constructor(bytes: Uint8Array, start: number) {
    this.#bytes = bytes;
    this.pos = start;
  }

  int32(): number {
    const byte = this.#bytes[this.pos] ?? 128;
    if (byte > 127) return this.#varint();
    this.pos++;
    return byte;
  }

  #varint(): number {
    const bytes = this.#bytes;
    let low = 0;
    let high = 0;
    for (let shift = 0, pos = this.pos; shift < 70; shift += 7) {
      if (pos >= bytes.length) throw truncated();
      const byte = bytes[pos++] as number;
      if (shift < 32) low |= (byte & 127) << shift;
      if (shift === 28) high = (byte & 127) >> 4;
      else if (shift > 32) high |= (byte & 127) << (shift - 32);
      if (byte < 128) {
        this.pos = pos;
        this.#high = high;
        return low;
      }
    }
    throw new Misfit("a number has more than 10 bytes");
  }

  uint32(): number {
    return this.int32() >>> 0;
  }

  sint32(): number {
    const value = this.int32();
    return (value >>> 1) ^ -(value & 1);
  }

  bool(): boolean {
    return (this.#varint() | this.#high) !== 0;
  }

  int64(): bigint {
    return joined(this.#varint(), this.#high).getBigInt64(0, true);
  }

  uint64(): bigint {
    return joined(this.#varint(), this.#high).getBigUint64(0, true);
  }

  sint64(): bigint {
    const low = this.#varint();
    const sign = -(low & 1);
    return joined(((low >>> 1) | (this.#high << 31)) ^ sign, (this.#high >>> 1) ^ sign).getBigInt64(0, true);
  }

  sfixed32(): number {
    const bytes = this.#bytes;
    const at = this.#advance(4);
    return (bytes[at] as number) | ((bytes[at + 1] as number) << 8) | ((bytes[at + 2] as number) << 16) | ((bytes[at + 3] as number) << 24);
  }

  fixed32(): number {
    return this.sfixed32() >>> 0;
  }

  sfixed64(): bigint {
    return joined(this.sfixed32(), this.sfixed32()).getBigInt64(0, true);
  }

  fixed64(): bigint {
    return joined(this.sfixed32(), this.sfixed32()).getBigUint64(0, true);
  }

  float(): number {
    return joined(this.sfixed32(), 0).getFloat32(0, true);
  }

  double(): number {
    return joined(this.sfixed32(), this.sfixed32()).getFloat64(0, true);
  }

  /** A copy, so that the value does not keep a whole batch in memory. */
  bytes(): Uint8Array {
    return new Uint8Array(this.#bytes.subarray(this.#advance(this.uint32()), this.pos));
  }

  string(validate: boolean): string {
    const start = this.#advance(this.uint32());
    const end = this.pos;
    const ascii = end - start <= 12 ? shortAscii(this.#bytes, start, end) : null;
    if (ascii !== null) return ascii;
    const text = utf8Slice.call(this.#bytes, start, end);
    if (validate && text.includes("\ufffd") && !isUtf8(this.#bytes.subarray(start, end))) throw new Misfit("the string is not valid UTF-8");
    return text;
  }

  /** Reads a length.
   * @returns where that many bytes end */
  end(): number {
    const length = this.uint32();
    if (length > this.#bytes.length - this.pos) throw truncated();
    return this.pos + length;
  }

  /** Call after the last value before `end`. */
  finish(end: number): void {
    if (this.pos !== end) throw truncated();
  }

  /** Passes over a field that the schema does not have. */
  skip(tag: number, depth: number): void {
    const wireType = tag & 7;
    if (tag >>> 3 === 0 || wireType === 4 || wireType > 5) throw new Misfit(`the bytes are not Protobuf: ${tag} is not a field's tag`);
    if (wireType === 0) this.#varint();
    else if (wireType !== 3) this.#advance(wireType === 2 ? this.uint32() : wireType === 1 ? 8 : 4);
    else if (depth > schemaLimits.valueNesting) throw beyondLimits(depth);
    else for (let inner = this.uint32(); inner !== tag + 1; inner = this.uint32()) this.skip(inner, depth + 1);
  }

  #advance(length: number): number {
    const start = this.pos;
    if (length > this.#bytes.length - start) throw truncated();
    this.pos += length;
    return start;
  }
}

function joined(low: number, high: number): DataView {
  scratch.setInt32(0, low, true);
  scratch.setInt32(4, high, true);
  return scratch;
}

/** For a few bytes this is faster than a call into Node.js. */
function shortAscii(bytes: Uint8Array, start: number, end: number): string | null {
  let text = "";
  let bits = 0;
  let at = start;
  for (; at + 4 <= end; at += 4) {
    const a = bytes[at] as number;
    const b = bytes[at + 1] as number;
    const c = bytes[at + 2] as number;
    const d = bytes[at + 3] as number;
    bits |= a | b | c | d;
    text += fromCharCode(a, b, c, d);
  }
  for (; at < end; at++) {
    bits |= bytes[at] as number;
    text += fromCharCode(bytes[at] as number);
  }
  return bits < 128 ? text : null;
}

function truncated(): Misfit {
  return new Misfit("the bytes end in the middle of a value");
}
