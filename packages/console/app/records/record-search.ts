import { useEffect, useRef, useState } from "preact/hooks";
import { messageOf } from "../api.ts";
import { useTarget } from "../target.ts";
import { followTopic } from "./record-follow.ts";
import { type Direction, isLiveSearch, LIVE_FROM, type RecordQuery } from "./record-query.ts";
import { type DisplayRecord, keepNewest, readRecords, type Report, type SearchProgress, SHOWN_MAX } from "./record-store.ts";
import { requestOf, type SearchRequest } from "./search-request.ts";

export interface SearchResult {
  /** In the order in which they are shown: the newest first, unless the user has chosen where to begin. */
  readonly records: readonly DisplayRecord[];
  /** How many were found. The live view keeps only the newest of them. */
  readonly matchCount: number;
  /** Where the neighboring pages begin; null if there is none, or until this page is complete. */
  readonly cursors: Readonly<Record<Direction, string | null>>;
  /** Null until the node has reported its progress. */
  readonly progress: SearchProgress | null;
  readonly isRunning: boolean;
  /** Whether a live search is still looking for old matches. */
  readonly isSearchingOlder: boolean;
  /** Whether the user stopped the search before it was complete. */
  readonly isStopped: boolean;
  /** Whether records come faster than the page can show them, so that it shows a sample. */
  readonly isSampling: boolean;
  /** Whether a live search has lost its connection; the browser tries to connect again. */
  readonly isDisconnected: boolean;
  /** Why records could not be decoded by schema. */
  readonly warning: string | null;
  /** Which records an open transaction hides. */
  readonly openTransaction: string | null;
  /** Where compaction has removed tombstones. */
  readonly missedTombstones: string | null;
  readonly error: string | null;
}

const initialResult: SearchResult = {
  records: [],
  matchCount: 0,
  cursors: { older: null, newer: null },
  progress: null,
  isRunning: true,
  isSearchingOlder: false,
  isStopped: false,
  isSampling: false,
  isDisconnected: false,
  warning: null,
  openTransaction: null,
  missedTombstones: null,
  error: null,
};

/** How often the page shows what has arrived. */
const SHOW_EVERY_MS = 250;

/** One run of a search, which collects its result in `result`. */
interface Run extends SearchRequest {
  readonly query: RecordQuery;
  readonly signal: AbortSignal;
  readonly result: SearchResult;
  change(fields: Partial<SearchResult>): void;
  finish(fields?: Partial<SearchResult>): void;
}

/** Reads a page of a topic or follows it, and restarts when an argument changes.
 * @param round a counter; changing it repeats the same search
 * @returns the result so far, and a function that stops the search */
export function useSearch(topic: string, query: RecordQuery, round: number): [SearchResult, () => void] {
  const { hasRegistry } = useTarget();
  const key = JSON.stringify([topic, query, round, hasRegistry]);
  const [shown, setShown] = useState({ key, result: initialResult });
  const stop = useRef(() => {});
  useEffect(() => {
    const ended = new AbortController();
    const request = requestOf(topic, query);
    if (hasRegistry) request.selection.set("decode", "try");
    let result = initialResult;
    let collect = (): void => {};
    const show = (): void => {
      collect();
      setShown((before) => (before.key === key && before.result === result ? before : { key, result }));
    };
    const timer = window.setInterval(show, SHOW_EVERY_MS);
    const end = (): void => {
      ended.abort();
      window.clearInterval(timer);
    };
    const run: Run = {
      ...request,
      query,
      signal: ended.signal,
      get result() {
        return result;
      },
      change: (fields) => void (result = { ...result, ...fields }),
      finish(fields) {
        if (ended.signal.aborted) return;
        end();
        run.change({ ...fields, isRunning: false });
        show();
      },
    };
    stop.current = () => run.finish({ isStopped: true });
    if (request.problem !== null) run.finish({ error: request.problem });
    else if (query.isLive) collect = follow(run);
    else void readPage(run).catch((error: unknown) => run.finish({ error: messageOf(error) }));
    return end;
  }, [key]);
  // The previous records stay for a moment, so that the page does not collapse between two pages.
  return [shown.key === key ? shown.result : { ...initialResult, records: shown.result.records }, () => stop.current()];
}

/** Proxies commonly limit a URL to 8 KB, and some to less. */
const MAX_CURSOR_LENGTH_IN_URL = 1000;

async function readPage(run: Run): Promise<void> {
  const { from } = run;
  const { direction, cursor } = run.query;
  const posted = cursor !== null && cursor.length > MAX_CURSOR_LENGTH_IN_URL ? { cursor } : undefined;
  const path = posted ? run.path.replace(/records$/, "page") : run.path;
  const place = cursor === null ? { from: from === "" ? "end" : from } : posted ? {} : { cursor };
  const parameters = new URLSearchParams([...Object.entries({ page: direction, ...place, progress: "true" }), ...run.selection]);
  const isReversed = (direction === "older") !== (from === "");
  const onReport = (report: Report): void => applyReport(run, direction, report);
  for await (const more of readRecords(`${path}?${parameters.toString()}`, run.signal, onReport, posted)) {
    const records = isReversed ? [...more.toReversed(), ...run.result.records] : [...run.result.records, ...more];
    run.change({ records, matchCount: records.length });
  }
  run.finish();
}

function applyReport(run: Run, direction: Direction, { progress, page }: Report): void {
  if (progress !== undefined) run.change({ progress });
  if (page === undefined) return;
  run.change({
    cursors: direction === "older" ? { older: page.next, newer: page.previous } : { older: page.previous, newer: page.next },
    warning: page.warning ?? null,
    openTransaction: page.openTransaction ?? null,
    missedTombstones: page.missedTombstones ?? null,
  });
}

/** Finds as many matches from before a live search as the view has room for.
 * @param starts the offset in each partition from which the live stream delivers the matches */
async function searchOlder(run: Run, starts: ReadonlyMap<number, number>, receive: (records: DisplayRecord[]) => void): Promise<void> {
  const address = `${run.path}?page=older&limit=${SHOWN_MAX}&progress&${run.selection.toString()}`;
  for await (const records of readRecords(address, run.signal, (report) => applyReport(run, "older", report)))
    receive(records.filter(({ partition, offset }) => offset < (starts.get(partition) ?? 0)));
  // The stream delivers what an open transaction has hidden from the page, once it commits.
  run.change({ isSearchingOlder: false, openTransaction: null });
}

/** @returns a function that moves the records that have arrived into the result */
function follow(run: Run): () => void {
  let arrived: DisplayRecord[] = [];
  let [arrivedCount, untrimmedLength] = [0, 0];
  // `foundCount` includes the records that a sample has skipped.
  const receive = (records: readonly DisplayRecord[], foundCount: number): void => {
    run.change({ matchCount: run.result.matchCount + foundCount });
    arrived.push(...records);
    arrivedCount += records.length;
    for (const { line } of records) untrimmedLength += line.length;
    // Trimming needs a sort, so it waits until several megabytes have collected.
    if (untrimmedLength > 4e6) [arrived, untrimmedLength] = [keepNewest(arrived), 0];
  };
  const searchesOlder = isLiveSearch(run.query);
  run.change({ isSearchingOlder: searchesOlder });
  const startSampling = followTopic(
    run.path,
    searchesOlder ? "end" : run.from || LIVE_FROM,
    run.selection,
    {
      // The page is requested only now, so that no record falls between its end and the start of the stream.
      began: (starts) => {
        if (!searchesOlder) return;
        searchOlder(run, starts, (records) => receive(records, records.length)).catch((error: unknown) =>
          run.finish({ error: messageOf(error) }),
        );
      },
      receive: (record) => receive([record], 1),
      sampled: ({ records, writtenCount, isComplete }) => {
        run.change({ isSampling: !isComplete });
        receive(records, writtenCount);
      },
      disconnected: (isDisconnected) => run.change({ isDisconnected }),
      refused: (error) => run.finish({ error }),
    },
    run.signal,
  );
  return () => {
    // A search must not skip any match.
    if (arrivedCount > SHOWN_MAX && run.query.find === "") startSampling();
    if (arrived.length > 0) run.change({ records: keepNewest([...arrived, ...run.result.records]) });
    [arrived, arrivedCount, untrimmedLength] = [[], 0, 0];
  };
}
