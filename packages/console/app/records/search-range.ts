// Says which part of a topic the records on the page come from.
import { timeText } from "../format.ts";
import { isLiveSearch, LIVE_FROM, type RecordQuery } from "./record-query.ts";
import type { SearchResult } from "./record-search.ts";
import { startOf } from "./search-request.ts";

/** The range of a complete page, such as "the whole topic" or "partition 2 from offset 150 to the end". */
export function rangeText(query: RecordQuery, { records, cursors }: Pick<SearchResult, "records" | "cursors">): string {
  const { from, partition, cursor, isLive } = query;
  if (isLive && !isLiveSearch(query)) return rangeOnText(partition, from || LIVE_FROM);
  if (cursors.older === null && cursors.newer === null) return rangeOnText(partition, "beginning");
  if (from === "end" && cursor === null && cursors.newer === null) return rangeOnText(partition, from);
  const times = records.map(({ timestamp }) => timestamp);
  const edge = (pick: typeof Math.min): string => (times.length === 0 ? "the neighboring page" : timeText(pick(...times)));
  const start = cursors.older === null ? "the beginning" : from !== "" && cursor === null ? startText(from) : edge(Math.min);
  return `${placeText(partition)} from ${start} to ${cursors.newer === null ? "the end" : edge(Math.max)}`;
}

/** The range from a start to the end. */
export function rangeOnText(partition: string, from: string): string {
  if (from === "beginning") return partition === "" ? "the whole topic" : `all of partition ${partition}`;
  return `${placeText(partition)} from ${startText(from)} on`;
}

/** A sentence about what lies outside the range; empty if nothing does. */
export function remainderText({ older, newer }: SearchResult["cursors"], isLive: boolean): string {
  if (older === null && newer === null) return "";
  if (isLive) return "To search older records, turn Live off.";
  return `${older === null ? "Newer" : newer === null ? "Older" : "Older and newer"} records are on other pages.`;
}

function placeText(partition: string): string {
  return partition === "" ? "the topic" : `partition ${partition}`;
}

function startText(typed: string): string {
  const { from } = startOf(typed);
  if (from.startsWith("@")) return timeText(Number(from.slice(1)));
  if (from === "-1") return "the last record of each partition";
  if (/^-\d+$/.test(from)) return `the last ${from.slice(1)} records of each partition`;
  if (from.startsWith("-")) return `${from.slice(1)} ago`;
  return /^\d+$/.test(from) ? `offset ${from}` : `the ${from}`;
}
