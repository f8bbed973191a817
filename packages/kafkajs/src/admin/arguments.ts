import type { IResourceConfigEntry } from "../api/admin.ts";
import { invalid, listOf, wholeNumber } from "../session/options.ts";

export function filledListOf<T>(what: string, value: T[]): T[] {
  if (listOf(what, value).length > 0) return value;
  throw invalid(what, value, "an array with at least one entry");
}

export function textOf(what: string, value: unknown): string {
  if (typeof value === "string") return value;
  throw invalid(what, value, "text");
}

export function memberOf(what: string, value: number, members: object): number {
  if (Object.values(members).includes(value)) return value;
  throw invalid(what, value, `one of the numbers in ${JSON.stringify(members)}`);
}

export function idsOf(what: string, ids: number[]): number[] {
  return listOf(what, ids).map((id) => wholeNumber(`entry of ${what}`, id));
}

export function distinctTopics<T extends { topic: string }>(topics: T[]): T[] {
  const seen = new Set<string>();
  for (const { topic } of listOf("topics", topics)) {
    if (seen.has(textOf("topic", topic))) throw invalid("topic", topic, "listed only once");
    seen.add(topic);
  }
  return topics;
}

export function configsOf(entries: IResourceConfigEntry[]): IResourceConfigEntry[] {
  return listOf("configEntries", entries).map(({ name, value }) => ({ name: textOf("config name", name), value: textOf(name, value) }));
}
