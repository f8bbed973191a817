import { createHmac, randomBytes } from "node:crypto";

/** The number of hex digits in a pseudonym: enough that two values never get the same one. */
const HEX_DIGITS = 12;
export const WHOLE_NUMBER = /^(0|-?[1-9]\d*)$/;
export const UUID = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i;
export const DATE_OR_TIME = /^\d{4}-\d\d-\d\d(?:T\d\d:\d\d:\d\d(?:\.\d+)?(Z|[+-]\d\d:\d\d)?)?$/;
const DECIMAL = /^-?\d{1,30}\.\d{1,30}$/;
const EMAIL = /^[^\s@]+@[^\s@]+$/;
/** Dates are replaced by one between 1970 and 2020. */
const DAYS = 18_262;
const DAY_MS = 86_400_000;

/** Gives equal data the same pseudonym (HMAC). The original cannot be recovered without the HMAC key, which is random. */
export class Pseudonyms {
  readonly #key = randomBytes(32);
  readonly #keepsForms: boolean;

  /** @param keepsForms whether a pseudonym has the form that a schema may require of the original: 32 bits, a UUID, a date… */
  constructor(keepsForms: boolean) {
    this.#keepsForms = keepsForms;
  }

  /**
   * The pseudonym for a record key or a string. Text that is an integer gets a numeric pseudonym, so that the key "42" and the number 42 in
   * a value still match after masking.
   */
  ofText(content: Buffer): string {
    const text = content.toString("latin1");
    if (WHOLE_NUMBER.test(text)) return this.ofNumber(text);
    const digest = this.#digest(content);
    const plain = `masked-${digest.toString("hex").slice(0, HEX_DIGITS)}`;
    if (!this.#keepsForms) return plain;
    if (EMAIL.test(text)) return `${plain}@example.com`;
    if (UUID.test(text)) return digest.toString("hex").replace(/^(.{8})(.{4}).(.{3}).(.{3})(.{12}).*/, "$1-$2-4$3-8$4-$5");
    if (DECIMAL.test(text)) return text.replaceAll(/\d/g, (_, at: number) => String((digest[at % digest.length] as number) % 10));
    const time = DATE_OR_TIME.exec(text);
    if (time === null) return plain;
    const day = new Date((digest.readUInt32BE() % DAYS) * DAY_MS).toISOString().slice(0, "1970-01-01".length);
    return text.includes("T") ? `${day}T00:00:00${time[1] === undefined ? "" : "Z"}` : day;
  }

  ofNumber(text: string): string {
    const number = Number(text);
    if (this.#keepsForms && WHOLE_NUMBER.test(text) && number >= -(2 ** 31) && number < 2 ** 32)
      return String(number < 0 ? -1 - this.#permuted(-1 - number) : this.#permuted(number));
    return String(this.#digest(Buffer.from(text)).readUIntBE(0, HEX_DIGITS / 2));
  }

  /** Maps 32 bits to 32 bits with the same highest one. A hash this short would give some ids the same pseudonym; a Feistel network cannot. */
  #permuted(number: number): number {
    let [left, right] = [number >>> 16, number & 0xffff];
    do {
      for (let round = 0; round < 4; round++)
        [left, right] = [right, left ^ this.#digest(Buffer.from([0xff, round, right >> 8, right])).readUInt16BE()];
    } while (left >>> 15 !== number >>> 31);
    return left * 0x10000 + right;
  }

  #digest(content: Buffer): Buffer {
    return createHmac("sha256", this.#key).update(content).digest();
  }
}
