// Numbers as people write them: with a decimal point and commas between thousands, or the other way round.

export type DecimalMark = "." | ",";

const NOTATIONS: Readonly<Record<DecimalMark, RegExp>> = {
  ".": /^-?(?:0|[1-9]\d*|[1-9]\d{0,2}(?:,\d{3})+)(?:\.\d+)?(?:[eE][+-]?\d+)?$/,
  ",": /^-?(?:0|[1-9]\d*|[1-9]\d{0,2}(?:\.\d{3})+)(?:,\d+)?(?:[eE][+-]?\d+)?$/,
};
const IP_ADDRESS = /^(?:(?:25[0-5]|2[0-4]\d|1?\d?\d)(?:\.|$)){4}$/;
/** A double represents every decimal number with up to this many significant digits without loss. */
export const EXACT_DIGITS = 15;

/** The JSON for a number that is written with this decimal mark; null for other text, such as `007`. */
export function jsonNumber(text: string, mark: DecimalMark): string | null {
  if (!NOTATIONS[mark].test(text)) return null;
  if (mark === ".") return text.replaceAll(",", "");
  return IP_ADDRESS.test(text) ? null : text.replaceAll(".", "").replace(",", ".");
}

/** Whether a JSON number loses no digits as a double. Long ids would lose digits, so they stay strings. */
export function isExact(json: string | null): json is string {
  if (json === null || !Number.isFinite(Number(json))) return false;
  if (json.length <= EXACT_DIGITS) return true;
  const digits = json
    .replace(/[eE].*$/, "")
    .replace(/\D/g, "")
    .replace(/^0+/, "");
  return digits.length <= EXACT_DIGITS || Number.isSafeInteger(Number(json));
}
