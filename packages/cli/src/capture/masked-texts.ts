import { getHeapStatistics } from "node:v8";
import { InputError } from "../exit-codes.ts";
import { formatCount } from "../output/size.ts";

/** A shorter text occurs inside other words by chance. */
const MIN_DISTINCT_LENGTH = 4;
/** A shorter number occurs inside other numbers by chance. */
const MIN_DISTINCT_DIGITS = 7;
const SHORT_LENGTHS = [3, 2, 1];
/** A Map holds at most 2^24 entries, and this limit of memory keeps it below that. */
const MAX_BYTES = 2 ** 31;
/** The memory of a text besides its characters: its entries in the maps, and its pseudonym. */
const BYTES_PER_TEXT = 250;
const NUMBER = /^-?[\d.]+$/;
const DIGIT = /\d/;
const LETTER_OR_DIGIT = /[\p{L}\p{N}]/u;

/**
 * Which texts a search looks for. `distinct`: only those that do not occur by chance. `words`: also shorter ones that stand alone, except
 * numbers of up to three digits, because masking an age must not change every quantity. `ids`: those numbers too, so that joins still work.
 */
export type Scope = "distinct" | "words" | "ids";

function isDistinct(text: string): boolean {
  return text.length >= (NUMBER.test(text) ? MIN_DISTINCT_DIGITS : MIN_DISTINCT_LENGTH);
}

/** The texts that a capture masks, with their pseudonyms. Finds them inside other texts. */
export class MaskedTexts {
  readonly #pseudonyms = new Map<string, string>();
  /** For the first characters of a text, the lengths of the texts that begin so, longest first. */
  readonly #lengths = new Map<string, number[]>();
  readonly #maxBytes: number;
  #bytes = 0;

  constructor(maxBytes = Math.min(MAX_BYTES, getHeapStatistics().heap_size_limit / 3)) {
    this.#maxBytes = maxBytes;
  }

  /** @throws InputError if the texts would take too much memory */
  add(text: string, pseudonym: string): void {
    if (text === "" || this.#pseudonyms.get(text) === pseudonym) return;
    // A copy, because V8 keeps the whole record in memory for as long as a slice of it lives.
    this.#set(structuredClone(text), pseudonym);
    for (const spelling of spellingsOf(text)) if (!this.#pseudonyms.has(spelling)) this.#set(spelling, pseudonym);
    if (this.#bytes > this.#maxBytes)
      throw new InputError(
        `Nothing was captured: the texts to mask need more than ${formatCount(Math.floor(this.#maxBytes / 1e6))} MB of memory. Capture a shorter range with --from and --until`,
      );
  }

  /** The pseudonym of a masked number that equals `number`, if the scope includes it. */
  ofNumber(number: string, scope: Scope): string | undefined {
    return matches(number, "", "", scope) ? this.#pseudonyms.get(number) : undefined;
  }

  /** Replaces the masked texts in `text`. Of several that begin at the same place, the longest counts. */
  replace(text: string, scope: Scope): string {
    if (this.#pseudonyms.size === 0) return text;
    let replaced = "";
    let copiedUntil = 0;
    for (let at = 0; at < text.length; at++) {
      const found = this.#findAt(text, at, this.#lengths.get(text.slice(at, at + MIN_DISTINCT_LENGTH)) ?? [], scope);
      const match = found ?? (scope === "distinct" ? undefined : this.#findAt(text, at, SHORT_LENGTHS, scope));
      if (match === undefined) continue;
      replaced += text.slice(copiedUntil, at) + this.#pseudonyms.get(match);
      copiedUntil = at + match.length;
      at = copiedUntil - 1;
    }
    return replaced + text.slice(copiedUntil);
  }

  #findAt(text: string, at: number, lengths: readonly number[], scope: Scope): string | undefined {
    for (const length of lengths) {
      const candidate = text.slice(at, at + length);
      if (this.#pseudonyms.has(candidate) && matches(candidate, text.charAt(at - 1), text.charAt(at + length), scope)) return candidate;
    }
    return undefined;
  }

  #set(text: string, pseudonym: string): void {
    this.#pseudonyms.set(text, pseudonym);
    this.#bytes += BYTES_PER_TEXT + 2 * text.length;
    if (text.length < MIN_DISTINCT_LENGTH) return;
    const start = text.slice(0, MIN_DISTINCT_LENGTH);
    const lengths = this.#lengths.get(start) ?? [];
    if (!lengths.includes(text.length))
      this.#lengths.set(
        start,
        [...lengths, text.length].toSorted((one, other) => other - one),
      );
  }
}

/** Whether a masked text between these two characters is more than a coincidence. */
function matches(text: string, before: string, after: string, scope: Scope): boolean {
  if (isDistinct(text)) return true;
  if (scope === "distinct") return false;
  if (text.length >= MIN_DISTINCT_LENGTH) return !DIGIT.test(before + after);
  return (scope === "ids" || !NUMBER.test(text)) && !LETTER_OR_DIGIT.test(before + after);
}

/** How programs commonly write a text inside another: in nested JSON, in a URL, and an address in one case. */
function spellingsOf(text: string): string[] {
  const json = JSON.stringify(text).slice(1, -1);
  const asciiJson = json.replaceAll(/[\u0080-\uffff]/g, (each) => `\\u${each.charCodeAt(0).toString(16).padStart(4, "0")}`);
  // The detour through bytes replaces lone surrogates, which `encodeURIComponent` rejects.
  const url = encodeURIComponent(Buffer.from(text).toString());
  return [json, asciiJson, url, url.replaceAll("%20", "+"), ...(text.includes("@") ? [text.toLowerCase(), text.toUpperCase()] : [])];
}
