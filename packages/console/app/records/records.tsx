import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { parseDeadLetter, type OutgoingRecord } from "./outgoing-record.ts";
import { serverName } from "../api.ts";
import { FirstSteps } from "../first-steps.tsx";
import { count, plural } from "../format.ts";
import { LoadFileDialog } from "./load-file.tsx";
import { ErrorMessage } from "../components.tsx";
import { RecordList } from "./record-list.tsx";
import { type Direction, pageLink, parseQuery, recordLink, recordPageLink, type Search, searchLink } from "./record-query.ts";
import { type SearchResult, useSearch } from "./record-search.ts";
import { looksEncoded } from "./record-store.ts";
import { useRoute } from "../route.ts";
import { SaveRecords } from "./save-records.tsx";
import { SearchForm } from "./search-form.tsx";
import { SearchSummary } from "./search-summary.tsx";
import { termsOf } from "./search-terms.ts";
import { useTarget } from "../target.ts";
import { SendBackDialog, SentBackContext, useSentBack } from "./send-back.tsx";
import { WriteRecordDialog } from "./write-record.tsx";

/** The records of a topic: a page of a search or a live view, each record in full, and dialogs for producing records. */
export function RecordsView({ topic }: { topic: string }): JSX.Element {
  const { query: parameters } = useRoute();
  const query = parseQuery(parameters);
  const { isLive } = query;
  const { hasRegistry, isNode } = useTarget();
  const open = parameters.get("record");
  // Incrementing `round` repeats the search.
  const [round, setRound] = useState(0);
  const [result, stop] = useSearch(topic, query, round);
  // The record that is being edited in the dialog "Write a record"; null while that dialog is closed.
  const [draft, setDraft] = useState<OutgoingRecord | null>(null);
  const [dialog, setDialog] = useState<"sendBack" | "load" | null>(null);
  const { records, matchCount, cursors, isRunning, isStopped, warning, openTransaction, error } = result;
  const hasOpenRecord = records.some(({ partition, offset }) => `${partition}/${offset}` === open);
  // A link may name only a record, and the newest records move on. The page that begins with the record is shown instead.
  const isOpenMissing = open !== null && !isRunning && !isStopped && error === null && !hasOpenRecord;
  const fallbackLink = isOpenMissing ? recordPageLink(topic, open) : null;
  useEffect(() => void (fallbackLink !== null && fallbackLink !== location.hash && location.replace(fallbackLink)), [fallbackLink]);
  const isNewestFirst = isLive || query.from === "";
  const oldestFirst = isNewestFirst ? records.toReversed() : records;
  // For each dead letter among the records, the record that would send it back to the topic it came from.
  const drafts = oldestFirst.flatMap((record) => parseDeadLetter(record)?.draft ?? []);
  const isSentBack = useSentBack(topic, drafts.length === 0 ? null : round);
  const deadLetters = drafts.filter(({ source }) => source !== undefined && isSentBack(source) === false);
  const [outcome, setOutcome] = useState<string | null>(null);
  // A dialog calls this after it has produced records: its message is shown, and the search is repeated.
  const written = (message: string): void => {
    setOutcome(message);
    setRound(round + 1);
  };
  const find = (search: Search): void => {
    setOutcome(null);
    const link = searchLink(topic, search);
    if (link === location.hash) setRound(round + 1);
    else location.hash = link;
  };
  const turnPage = (direction: Direction, cursor: string): void => {
    setOutcome(null);
    location.hash = pageLink(topic, direction, cursor);
    window.scrollTo(0, 0);
  };
  const hasOtherPages = cursors.older !== null || cursors.newer !== null;
  // The CSS class `changes` marks buttons that change data. They are hidden when the console is read-only.
  return (
    <SentBackContext.Provider value={isSentBack}>
      <SearchForm search={query} submit={find} />
      <ErrorMessage text={error} />
      {warning === null ? null : (
        <p class="decode-warning" role="alert">
          Some records are shown and searched as bytes. {warning}
        </p>
      )}
      {openTransaction === null ? null : (
        <p class="decode-warning" role="alert">
          {openTransaction}
        </p>
      )}
      {result.missedTombstones === null ? null : <p class="decode-warning">{result.missedTombstones}</p>}
      {!hasRegistry && !isNode && records.some(looksEncoded) ? (
        <p class="decode-warning">
          These values seem to have a schema. To read and search their fields, start <code>ottla console</code> with{" "}
          <code>--registry URL</code>.
        </p>
      ) : null}
      {fallbackLink === location.hash ? (
        <p role="alert">There is no record {open}. It may have been deleted, compacted or aborted.</p>
      ) : null}
      {outcome === null ? null : (
        <p class="health good" role="status">
          {outcome}
        </p>
      )}
      <div class="toolbar record-actions">
        {error !== null && matchCount === 0 ? null : <Progress result={result} search={query} stop={stop} />}
        {deadLetters.length === 0 ? null : (
          <button type="button" class="changes" onClick={() => setDialog("sendBack")}>
            Send {plural(deadLetters.length, "dead letter")} back…
          </button>
        )}
        <SaveRecords key={JSON.stringify([query.from, query.find, query.partition])} topic={topic} search={query} records={records} />
        <button type="button" class="changes" onClick={() => setDialog("load")}>
          Load a file…
        </button>
        <button type="button" class="main changes" onClick={() => setDraft({ topic, key: null, value: "", headers: [] })}>
          Write a record
        </button>
      </div>
      <SearchSummary topic={topic} query={query} result={result} />
      {matchCount === 0 && !isRunning && !isStopped && error === null && openTransaction === null ? (
        <NothingFound topic={topic} search={query} hasOtherPages={hasOtherPages} />
      ) : null}
      <RecordList
        records={records}
        isLive={isLive}
        sendBack={setDraft}
        open={open}
        setOpen={(record) => location.replace(recordLink(topic, record))}
      />
      {!isLive && (hasOtherPages || (isRunning && query.cursor !== null)) ? (
        <Pager cursors={cursors} isNewestFirst={isNewestFirst} turn={turnPage} />
      ) : null}
      {draft === null ? null : <WriteRecordDialog draft={draft} close={() => setDraft(null)} written={written} />}
      {dialog === "sendBack" ? (
        <SendBackDialog topic={topic} letters={deadLetters} close={() => setDialog(null)} written={written} />
      ) : null}
      {dialog === "load" ? <LoadFileDialog topic={topic} close={() => setDialog(null)} written={written} /> : null}
    </SentBackContext.Provider>
  );
}

interface PagerProps extends Pick<SearchResult, "cursors"> {
  readonly isNewestFirst: boolean;
  turn(direction: Direction, cursor: string): void;
}

/** The right button continues the list. A button without a page is not `disabled`, because it would lose the focus with each page. */
function Pager({ cursors, isNewestFirst, turn }: PagerProps): JSX.Element {
  const directions: Direction[] = isNewestFirst ? ["newer", "older"] : ["older", "newer"];
  return (
    <nav class="record-pager" aria-label="Pages of records">
      {directions.map((direction, at) => {
        const cursor = cursors[direction];
        return (
          <button key={direction} type="button" aria-disabled={cursor === null} onClick={() => cursor !== null && turn(direction, cursor)}>
            {at === 0 ? <span aria-hidden="true">‹ </span> : null}
            {direction === "newer" ? "Newer" : "Older"}
            {at === 1 ? <span aria-hidden="true"> ›</span> : null}
          </button>
        );
      })}
    </nav>
  );
}

/** How many records were found, and what the search is doing. */
function Progress({ result, search, stop }: { result: SearchResult; search: Search; stop(): void }): JSX.Element {
  const { progress, isRunning, isStopped } = result;
  const { isLive } = search;
  const summary = countText(result, search);
  const searched = progress === null ? "" : ` ${count(progress.searched)} of ${count(progress.of)} offsets`;
  // A finished search and the live view get only a line of text. A running search also gets a progress bar and a Stop button.
  if (!isRunning || isLive)
    return (
      // With `aria-busy`, screen readers wait for the final count instead of reading out each update.
      <p class="quiet" role="status" aria-busy={isRunning}>
        {isRunning ? liveStatusText(result, summary, searched) : isStopped ? `${summary}, stopped after searching${searched}` : summary}
      </p>
    );
  if (progress === null)
    return (
      <p class="quiet" role="status" aria-busy>
        Loading…
      </p>
    );
  return (
    <p class="quiet" role="status" aria-busy>
      {summary}, searching{searched}… <progress value={progress.searched} max={progress.of} aria-label="Searched" />
      <button type="button" class="small" onClick={stop}>
        Stop
      </button>
    </p>
  );
}

/** A bare number stands only for all that there is. */
function countText({ records, matchCount, cursors }: SearchResult, { from }: Search): string {
  const found = plural(matchCount, "record");
  if (matchCount > records.length)
    return `${cursors.older === null ? "" : "at least "}${found}, the newest ${count(records.length)} are shown`;
  if (cursors.older === null && cursors.newer === null) return found;
  return from === "" && cursors.newer === null ? `the newest ${found}` : `${found} on this page`;
}

/** The status line of the live view. */
function liveStatusText(
  { matchCount, isDisconnected, isSampling, isSearchingOlder }: SearchResult,
  summary: string,
  searched: string,
): string {
  if (isDisconnected) return `${summary}. ${serverName()} does not answer; trying again`;
  if (isSearchingOlder) return `${summary}, searching${searched}…`;
  return isSampling ? `${count(matchCount)} records, too many to show: this is a sample` : `${summary}, waiting for more`;
}

function NothingFound({ topic, search, hasOtherPages }: { topic: string; search: Search; hasOtherPages: boolean }): JSX.Element {
  const { find: text, partition } = search;
  const scopeText = hasOtherPages ? "in this range" : partition === "" ? "in the whole topic" : `in partition ${partition}`;
  return (
    <div class="empty">
      {text !== "" ? (
        <p>
          No record matches {scopeText}.{termsOf(text).condition === "" ? "" : " Conditions are case-sensitive."}
        </p>
      ) : hasOtherPages || partition !== "" ? (
        <p>
          There is no record {scopeText}.
          {/^\d{13}$/.test(search.from) ? ` A number is an offset; a time in milliseconds is written @${search.from}.` : ""}
        </p>
      ) : (
        <>
          <p>There is no record here yet. Write one above, or from your program:</p>
          <FirstSteps task="write" topic={topic} />
        </>
      )}
    </div>
  );
}
