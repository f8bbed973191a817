import type { JSX } from "preact";
import { useTarget } from "../target.ts";
import { fieldsOf } from "./record-fields.ts";
import { type RecordQuery, searchLink } from "./record-query.ts";
import type { SearchResult } from "./record-search.ts";
import { readRecords } from "./record-store.ts";
import { rangeText, remainderText } from "./search-range.ts";
import { requestOf } from "./search-request.ts";
import { asCondition, asText, termsOf, withColumns, withTextFirst } from "./search-terms.ts";
import { useLoaded } from "./use-loaded.ts";

/** How many of the newest records show which columns a topic has. */
const SAMPLE_SIZE = 20;

/** Says how a search was understood and what it has covered, and offers what else the input may have meant. */
export function SearchSummary({ topic, query, result }: { topic: string; query: RecordQuery; result: SearchResult }): JSX.Element | null {
  const { find, from, isLive } = query;
  const { text, condition } = termsOf(find);
  const forColumns = useColumnSearch(topic, query);
  if (find === "" && from === "" && !isLive) return null;
  const isUnfinished = isLive ? result.isSearchingOlder : result.isRunning;
  const hasRange = !isUnfinished && !result.isStopped && result.error === null;
  if (find === "" && !hasRange) return null;
  const verb = find === "" ? "Showing" : hasRange ? "Searched" : isUnfinished && result.isRunning ? "Searching" : endedVerb(result);
  const link = (input: string): string => searchLink(topic, { ...query, find: input });
  const [advice, meant = null] =
    [
      ["These records also have a column of that name. To compare it, search for", forColumns] as const,
      ["As a condition, it is written", asCondition(find)] as const,
      ["The words after “and” count as part of the compared value. To find them as a text, search for", withTextFirst(find)] as const,
    ].find(([, input]) => input !== null) ?? [];
  const literal = condition === "" ? null : asText(find);
  return (
    <p class="quiet search-summary">
      {verb}
      {hasRange ? ` ${rangeText(query, result)}` : null}
      {text === "" ? null : (
        <>
          {" "}
          for the text <code>{text}</code>
        </>
      )}
      {condition === "" ? null : (
        <>
          {text === "" ? " for" : " and"} the condition <code>{condition}</code>
        </>
      )}
      . {hasRange ? remainderText(result.cursors, isLive) : null}{" "}
      {meant === null ? null : (
        <>
          {advice} <a href={link(meant)}>{meant}</a>.{" "}
        </>
      )}
      {literal === null || meant !== null ? null : <a href={link(literal)}>Search for it as text</a>}
    </p>
  );
}

/** Words the summary of a search that was stopped or has failed. If its input had a mistake, it has not read any record. */
function endedVerb({ error, progress, records }: SearchResult): string {
  return error !== null && progress === null && records.length === 0 ? "Cannot search" : "Did not finish searching";
}

/** The search as {@link withColumns} corrects it for this topic. The matches cannot tell its columns, because there may be none. */
function useColumnSearch(topic: string, query: RecordQuery): string | null {
  const { hasRegistry } = useTarget();
  const load = async (signal: AbortSignal): Promise<string | null> => {
    if (withColumns(query.find, () => true) === null) return null;
    const { path, selection } = requestOf(topic, { ...query, find: "" });
    const address = `${path}?page=older&limit=${SAMPLE_SIZE}&decode=${hasRegistry ? "try" : "false"}&${selection.toString()}`;
    const fields = new Set<string>();
    for await (const records of readRecords(address, signal))
      for (const record of records) for (const field of fieldsOf(record).keys()) fields.add(field);
    return withColumns(query.find, (name) => fields.has(`value.${name}`));
  };
  return useLoaded(load, JSON.stringify([topic, query.find, query.partition, hasRegistry])).value ?? null;
}
