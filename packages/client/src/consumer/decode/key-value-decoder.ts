import { type Codec, decodesAsText, textParserOf } from "../../topic/codec.ts";

/** Up to this length, V8's `slice` copies a substring. A longer substring points into the whole string and keeps it in memory. */
const MAX_COPIED_LENGTH = 12;
/** Up to this average size, the records of a batch are turned into text together. */
const SMALL_RECORD_BYTES = 256;

/**
 * Decodes keys and values from the bytes of a batch. A batch of small records is converted to one string, because a native call per record
 * takes longer than parsing most records. No decoded value keeps that string in memory: short substrings are copies, and so are the results
 * of `JSON.parse`.
 */
export class KeyValueDecoder {
  readonly bytes: Buffer;
  readonly #hasSmallRecords: boolean;
  /** The whole batch with one character for each byte, once it is needed. */
  #latin1: string | null = null;

  constructor(bytes: Buffer, recordCount: number) {
    this.bytes = bytes;
    this.#hasSmallRecords = bytes.length <= SMALL_RECORD_BYTES * recordCount;
  }

  /** Decodes the key or value in the bytes `from` to `until` of the batch. Only JSON and string codecs can use the shared string. */
  decode<T>(codec: Codec<T, never>, from: number, until: number): T {
    if (this.#hasSmallRecords) {
      const parse = textParserOf(codec);
      if (parse !== undefined && this.#isAscii(from, until)) return parse(this.#text(from, until));
      if (decodesAsText(codec) && until - from <= MAX_COPIED_LENGTH && this.#isAscii(from, until)) return this.#text(from, until) as T;
    }
    return codec.decode(this.bytes.subarray(from, until));
  }

  /** Only ASCII is the same text in Latin-1 and in UTF-8. */
  #isAscii(from: number, until: number): boolean {
    const { bytes } = this;
    for (let at = from; at < until; at++) if ((bytes[at] as number) > 127) return false;
    return true;
  }

  #text(from: number, until: number): string {
    this.#latin1 ??= this.bytes.toString("latin1");
    return this.#latin1.slice(from, until);
  }
}
