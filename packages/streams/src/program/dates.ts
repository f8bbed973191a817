/* oxlint-disable no-restricted-globals -- these functions only convert given times; the current time comes from Host's clock */

/** Writes a time in ISO 8601, such as `2026-12-20T10:00:00.000Z`. */
export function dateText(ms: number): string {
  return new Date(ms).toISOString();
}

/** Parses an ISO 8601 date; NaN if the text is not a date. */
export function readDate(text: string): number {
  return Date.parse(text);
}

/** The start and the exclusive end of the UTC month that contains the time `ms`. */
export function monthAround(ms: number): readonly [from: number, until: number] {
  const date = new Date(ms);
  const [year, month] = [date.getUTCFullYear(), date.getUTCMonth()];
  return [Date.UTC(year, month), Date.UTC(year, month + 1)];
}
