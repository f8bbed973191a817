import { inUnit } from "@ottla/protocol";
import { readTime } from "../format.ts";
import type { Search } from "./record-query.ts";
import { termsOf } from "./search-terms.ts";

/** A search in the terms of the HTTP API. The list and the saved file both use it, so they select the same records. */
export interface SearchRequest {
  readonly path: string;
  /** Empty for the newest records. */
  readonly from: string;
  /** The parameters that select records, wherever reading begins. */
  readonly selection: URLSearchParams;
  /** Why there can be no search, as a sentence; otherwise null. */
  readonly problem: string | null;
}

export function requestOf(topic: string, search: Search): SearchRequest {
  const { text, condition, problem } = termsOf(search.find);
  const start = startOf(search.from);
  const parameters = { contains: text, where: condition, partition: search.partition, "sent-back": "true" };
  const partitionProblem = /^\d*$/.test(search.partition) ? null : "Type the number of one partition, or nothing for all of them.";
  return {
    path: `api/topics/${encodeURIComponent(topic)}/records`,
    from: start.from,
    selection: new URLSearchParams(Object.entries(parameters).filter(([, value]) => value !== "")),
    problem: start.problem ?? partitionProblem ?? problem,
  };
}

/** Starts that mean the same in every time zone, such as 42, -10 and @1000. */
const WITHOUT_ZONE = /^(?:|beginning|end|[@-]?\d+)$/;

/** Converts a typed offset or time to the parameter `from`. A time becomes milliseconds here, because only the page knows its zone. */
export function startOf(typed: string): Pick<SearchRequest, "from" | "problem"> {
  if (WITHOUT_ZONE.test(typed)) return { from: typed, problem: null };
  const refused = (advice: string): ReturnType<typeof startOf> => ({
    from: typed,
    problem: `Cannot use "${typed}" as a start: ${advice}.`,
  });
  if (typed.startsWith("-"))
    return isDuration(typed.slice(1))
      ? { from: typed, problem: null }
      : refused("write -10m for ten minutes ago, or -10 for the last ten records of each partition");
  if (isDuration(typed)) return refused(`for that long ago, write -${typed}`);
  const { ms, problem } = readTime(typed);
  if (ms === null) return { from: typed, problem };
  // The node refuses ten digits after @, because they look like seconds.
  return { from: String(ms).length === 10 ? new Date(ms).toISOString() : `@${ms}`, problem };
}

function isDuration(text: string): boolean {
  return Number.isNaN(Number(text)) && inUnit("milliseconds", text) !== null;
}
