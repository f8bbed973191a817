const unitsMs: Readonly<Record<string, number>> = { ms: 1, s: 1000, m: 60_000, min: 60_000, h: 3_600_000, d: 86_400_000, w: 604_800_000 };
/** One number with its unit, such as the 30m in 1h30m. */
const PART = /(\d+(?:[.,]\d+)?)\s*(ms|min|[smhdw])/gi;
/** ISO 8601 without years and months. */
const ISO = /^P(?=.)(?:[\d.,]+W)?(?:[\d.,]+D)?(?:T(?=.)(?:[\d.,]+H)?(?:[\d.,]+M)?(?:[\d.,]+S)?)?$/i;
/** Matching takes quadratic time on a long run of digits. */
const MAX_LENGTH = 100;

/** Parses a duration as people write it (90s, 5min, 1.5h, 1h30m, 2 d), or as Kafka's tools do (PT1H30M).
 * @returns whole milliseconds; null for any other text */
export function parseDurationMs(given: string): number | null {
  const text = given.trim();
  if (text === "" || text.length > MAX_LENGTH) return null;
  // Without P and T it has the other form: PT1H30M becomes 1H30M.
  const plain = ISO.test(text) ? text.replaceAll(/[PT]/gi, "") : text;
  if (plain.replaceAll(PART, "").trim() !== "") return null;
  let ms = 0;
  for (const [, count = "", unit = ""] of plain.matchAll(PART)) ms += Number(count.replace(",", ".")) * (unitsMs[unit.toLowerCase()] ?? 0);
  return Math.round(ms);
}
