// What the records view shows is all in its URL, so that a link, a reload and the back button lead to the same records.
import { linkTo } from "../route.ts";

export type Direction = "newer" | "older";

/** What the user asks for in the form. */
export interface Search {
  /** Where to begin, in the syntax of `ottla consume --from`. Empty for the newest records. */
  readonly from: string;
  /** A text that the key, the value or a header contains, conditions such as `value.total>100`, or both. Empty for all records. */
  readonly find: string;
  /** Empty for all partitions. */
  readonly partition: string;
  /** Whether to wait for new records at the end of the topic. */
  readonly isLive: boolean;
}

export interface RecordQuery extends Search {
  /** The side of the cursor, or else of `from`, on which the page lies. */
  readonly direction: Direction;
  /** Null on the first page. */
  readonly cursor: string | null;
}

/** Without a search or a start, the live view begins with the last 50 records of each partition. */
export const LIVE_FROM = "-50";

/** Whether new matches are awaited while old ones are searched for, from the newest backwards. */
export function isLiveSearch({ isLive, find, from }: Search): boolean {
  return isLive && find !== "" && from === "";
}

export function parseQuery(parameters: URLSearchParams): RecordQuery {
  const text = (name: string): string => parameters.get(name) ?? "";
  const search = { from: text("from"), find: text("find"), partition: text("partition"), isLive: parameters.has("live") };
  const direction = (["older", "newer"] as const).find((name) => text(name) !== "");
  if (direction !== undefined) return { ...search, direction, cursor: text(direction) };
  return { ...search, direction: search.from === "" ? "older" : "newer", cursor: null };
}

export function searchLink(topic: string, { from, find, partition, isLive }: Search): string {
  return changedLink(topic, { from, find, partition, live: isLive ? "true" : "", older: "", newer: "", record: "" });
}

export function pageLink(topic: string, direction: Direction, cursor: string): string {
  return changedLink(topic, { older: "", newer: "", record: "", [direction]: cursor });
}

/** @param record its partition and offset, as `0/100`; null for none */
export function recordLink(topic: string, record: string | null): string {
  return changedLink(topic, { record: record ?? "" });
}

/** The page of a partition that begins with this record. Null if `record` is not a partition and an offset. */
export function recordPageLink(topic: string, record: string): string | null {
  const [, partition, from = ""] = /^(\d+)\/(\d+)$/.exec(record) ?? [];
  return partition === undefined ? null : changedLink(topic, { from, partition, find: "", live: "", older: "", newer: "", record });
}

/** Other parameters, such as the columns, stay as they are in the address bar now. */
function changedLink(topic: string, changes: Readonly<Record<string, string>>): string {
  const current = new URLSearchParams(/\?(.*)$/s.exec(location.hash)?.[1]);
  return linkTo(["topics", topic, "records"], { ...Object.fromEntries(current), ...changes });
}
