import { partitionName } from "./facts.ts";

export interface GroupVerdict {
  /** `good` only if the facts support it, and `unknown` if they do not suffice. */
  readonly tone: "good" | "bad" | "unknown";
  readonly title: string;
  readonly text: string;
  /** Present if the list of transactions tells more. */
  readonly isAboutTransaction?: true;
}

/** Formats a duration in the style of the place that shows the verdict. */
export type DurationText = (ms: number) => string;

/** Records that have waited for less than this are ordinary: consumers commit only every few seconds. */
export const PATIENCE_MS = 30_000;

export const good = (title: string, text: string): GroupVerdict => ({ tone: "good", title, text });
export const bad = (title: string, text: string): GroupVerdict => ({ tone: "bad", title, text });
export const unknown = (title: string, text: string): GroupVerdict => ({ tone: "unknown", title, text });

export function count(value: number): string {
  return value.toLocaleString("en");
}

/** Formats 2, "job is" and "jobs are" as "2 jobs are". */
export function plural(value: number, one: string, many: string): string {
  return `${count(value)} ${value === 1 ? one : many}`;
}

export function listed(rows: readonly { readonly topic: string; readonly partition: number }[]): string {
  const names = rows.slice(0, 3).map(partitionName).join(", ");
  return rows.length > 3 ? `${names} and ${plural(rows.length - 3, "more partition", "more partitions")}` : names;
}
