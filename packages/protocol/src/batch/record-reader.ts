import { view } from "../bytes.ts";
import { ProtocolError } from "../errors.ts";
import { readLenientText } from "../text.ts";
import { ONLY_FOR } from "./only-for.ts";
import { DELIVER_AT, type Header } from "./record.ts";

const NO_HEADERS: readonly Header[] = Object.freeze([]);
const DELIVER_AT_BYTES = Buffer.from(DELIVER_AT);
const ONLY_FOR_BYTES = Buffer.from(ONLY_FOR);
const MAX_TIME_DIGITS = 15;
const DIGIT_ZERO = 48;

export interface HeaderObserver {
  /** A `valueLength` of -1 stands for null. */
  onHeader(nameEnd: number, nameLength: number, valueEnd: number, valueLength: number): void;
}

/** Reads the fields of records from untrusted bytes. */
export class RecordReader {
  readonly #bytes: Uint8Array;
  readonly #batch: string;
  readonly #recordsEnd: number;
  #at: number;
  /** The read limit: the end of the current record, or the end of all records while no record is being read. */
  #end: number;

  /**
   * The time in the first {@link DELIVER_AT} header that the last {@link skipHeaders} has passed; 0 if there is none, or it is not a time.
   */
  deliverAtMs = 0;
  /** Where the value of the last {@link ONLY_FOR} header is that the last {@link skipHeaders} has passed; -1 if there is none. */
  #onlyForFrom = -1;
  #onlyForUntil = -1;

  /** @param batch the description of the batch for error messages */
  constructor(bytes: Uint8Array, at: number, end: number, batch: string) {
    this.#bytes = bytes;
    this.#batch = batch;
    this.#at = at;
    this.#end = this.#recordsEnd = end;
  }

  /**
   * Starts reading the next record and skips its attributes, which are unused. Until {@link leave} nothing after the record can be read.
   */
  enter(): void {
    const length = this.varint();
    const left = this.#recordsEnd - this.#at;
    if (length < 1 || length > left)
      throw this.corrupt(`the record at byte ${this.#at} has the invalid length ${length} (${left} bytes are left)`);
    this.#end = this.#at + length;
    this.#at++;
  }

  /** The position of the next byte. */
  get at(): number {
    return this.#at;
  }

  /** The value of the last {@link ONLY_FOR} header that the last {@link skipHeaders} has passed; null if there is none. */
  get onlyFor(): string | null {
    return this.#onlyForFrom < 0 ? null : readLenientText(this.#bytes, this.#onlyForFrom, this.#onlyForUntil);
  }

  /** Goes to the end of the current record without reading the rest of it. */
  skipRest(): void {
    this.#at = this.#end;
    this.#end = this.#recordsEnd;
  }

  /** Ends the current record, and checks that all its bytes were read. */
  leave(): void {
    if (this.#at !== this.#end) throw this.corrupt(`a record ends at byte ${this.#end}, but its fields end at byte ${this.#at}`);
    this.#end = this.#recordsEnd;
  }

  /** Checks after the last record that no bytes are left. */
  finish(): void {
    if (this.#at !== this.#end) throw this.corrupt(`${this.#end - this.#at} bytes follow the last record`);
  }

  /** Reads a zigzag-encoded varint or varlong, which must be a safe integer. */
  varint(): number {
    const end = this.#end;
    let at = this.#at;
    let zigzag = 0;
    // The fast path, for up to four bytes, which fit into a 32-bit integer. `#longVarint` reads a longer or truncated number again from its
    // start.
    for (let shift = 0; shift < 28 && at < end; shift += 7) {
      const byte = this.#bytes[at++] as number;
      zigzag |= (byte & 127) << shift;
      if (byte > 127) continue;
      this.#at = at;
      return (zigzag >>> 1) ^ -(zigzag & 1);
    }
    return this.#longVarint();
  }

  /** Whether the next number has more than seven bytes, and so may be beyond 2^53. */
  get isAtHugeVarint(): boolean {
    for (let at = this.#at; at < this.#at + 7; at++) if (at >= this.#end || (this.#bytes[at] as number) < 128) return false;
    return true;
  }

  /** As {@link varint}, for all 64 bits. */
  bigVarint(): bigint {
    const from = this.#at;
    let zigzag = 0n;
    for (let shift = 0n; shift < 70n && this.#at < this.#end; shift += 7n) {
      const byte = this.#bytes[this.#at++] as number;
      zigzag |= BigInt(byte & 127) << shift;
      if (byte < 128) return (zigzag >> 1n) ^ -(zigzag & 1n);
    }
    throw this.corrupt(`the number at byte ${from} is cut off or has more than 64 bits`);
  }

  /** Reads a length and that many bytes; the length -1 means null. */
  nullableBytes(): Uint8Array | null {
    const length = this.skipNullableBytes();
    return length === -1 ? null : view(this.#bytes, this.#at - length, this.#at);
  }

  /** @returns the length of what was skipped; -1 for null */
  skipNullableBytes(): number {
    const length = this.varint();
    if (length !== -1) this.#skip(length);
    return length;
  }

  /** Reads the number of headers, which precedes them. */
  headerCount(): number {
    const count = this.varint();
    // Each header has at least two bytes.
    if (count < 0 || 2 * count > this.#end - this.#at)
      throw this.corrupt(`invalid header count ${count} at byte ${this.#at} (${this.#end - this.#at} bytes are left)`);
    return count;
  }

  /** Decodes headers that {@link skipHeaders} has checked, without moving the reader.
   * @param from the position of the first header */
  headersAt(from: number, count: number): readonly Header[] {
    if (count === 0) return NO_HEADERS;
    const at = this.#at;
    this.#at = from;
    const headers: Header[] = [];
    for (let i = 0; i < count; i++) headers.push(this.header());
    this.#at = at;
    return headers;
  }

  header(): Header {
    const keyLength = this.varint();
    this.#skip(keyLength);
    return { key: readLenientText(this.#bytes, this.#at - keyLength, this.#at), value: this.nullableBytes() };
  }

  /** Checks the structure of the headers without allocating anything, and sets {@link deliverAtMs} and {@link onlyFor}. */
  skipHeaders(count: number, observer: HeaderObserver | null = null): void {
    let deliverAtMs = -1;
    this.#onlyForFrom = -1;
    for (let left = count; left > 0; left--) {
      const keyLength = this.varint();
      this.#skip(keyLength);
      const isDeliverAt = keyLength === DELIVER_AT_BYTES.length && deliverAtMs < 0 && this.#hasJustPassed(DELIVER_AT_BYTES);
      const isOnlyFor = keyLength === ONLY_FOR_BYTES.length && this.#hasJustPassed(ONLY_FOR_BYTES);
      const keyEnd = this.#at;
      const valueLength = this.skipNullableBytes();
      observer?.onHeader(keyEnd, keyLength, this.#at, valueLength);
      if (isDeliverAt) deliverAtMs = this.#timeJustPassed(valueLength);
      if (isOnlyFor) {
        this.#onlyForFrom = valueLength < 0 ? -1 : this.#at - valueLength;
        this.#onlyForUntil = this.#at;
      }
    }
    this.deliverAtMs = deliverAtMs < 0 ? 0 : deliverAtMs;
  }

  /** Builds the error for malformed records; the caller throws it. */
  corrupt(what: string): ProtocolError {
    return new ProtocolError("CORRUPT_MESSAGE", `Cannot read the records of ${this.#batch}: ${what}`);
  }

  #hasJustPassed(expected: Uint8Array): boolean {
    const from = this.#at - expected.length;
    for (let i = 0; i < expected.length; i++) if (this.#bytes[from + i] !== expected[i]) return false;
    return true;
  }

  /** The last `length` bytes as a decimal number; 0 if they are not one. */
  #timeJustPassed(length: number): number {
    if (length > MAX_TIME_DIGITS) return 0;
    let time = 0;
    for (let at = this.#at - length; at < this.#at; at++) {
      const digit = (this.#bytes[at] as number) - DIGIT_ZERO;
      if (digit < 0 || digit > 9) return 0;
      time = time * 10 + digit;
    }
    return time;
  }

  #skip(length: number): void {
    const left = this.#end - this.#at;
    if (length < 0 || length > left) throw this.corrupt(`invalid length ${length} at byte ${this.#at} (${left} bytes are left)`);
    this.#at += length;
  }

  /**
   * The slow path of {@link varint}, for more than four bytes. It uses floating-point arithmetic, because bit operations have only 32 bits.
   */
  #longVarint(): number {
    const from = this.#at;
    // The zigzag value may need 54 bits, one more than a double holds exactly. So it is kept in two parts: its lowest bit, and the value
    // halved.
    let signBit = 0;
    let half = 0;
    // `scale` is the weight of the current byte in `half`: 0.5 for the first byte, then 64, 8192 and so on.
    for (let scale = 0.5; scale <= 2 ** 62; scale *= 128) {
      if (this.#at >= this.#end) throw this.corrupt(`a number is cut off at byte ${this.#end}`);
      const byte = this.#bytes[this.#at++] as number;
      if (scale === 0.5) {
        signBit = byte & 1;
        half = (byte & 127) >>> 1;
      } else half += (byte & 127) * scale;
      if (byte < 128) {
        const value = signBit === 0 ? half : -half - 1;
        if (!Number.isSafeInteger(value)) break;
        return value;
      }
    }
    throw this.corrupt(`a number beyond 2^53 - 1 at byte ${from}`);
  }
}
