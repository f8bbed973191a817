import type { JSX } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { timeText, zoneText } from "../format.ts";
import { useTimeZone } from "../time-zone.ts";
import type { Search } from "./record-query.ts";
import { startOf } from "./search-request.ts";

const starts = new Map([
  ["", "the newest"],
  ["-10m", "the last 10 minutes"],
  ["-1h", "the last hour"],
  ["-1d", "the last day"],
  ["beginning", "the beginning"],
]);
/** The entry of the list while the field next to it says where to begin. */
const TYPED = "typed";

/** What the fields hold. `at` overrides `start`. */
function fieldsOf({ from, find, partition }: Search): Record<"start" | "at" | "find" | "partition", string> {
  if (starts.has(from)) return { start: from, at: "", find, partition };
  const at = /^@\d+$/.test(from) ? timeText(Number(from.slice(1)), { exact: true }).replace(/(:00)?\.000 /, " ") : from;
  return { start: "", at, find, partition };
}

/** The form above a topic's records: where to start, what to search for, and whether to follow new records. */
export function SearchForm({ search, submit }: { search: Search; submit(search: Search): void }): JSX.Element {
  const zone = useTimeZone();
  const [fields, setFields] = useState(() => fieldsOf(search));
  useLayoutEffect(() => setFields(fieldsOf(search)), [search.from, search.find, search.partition, zone]);
  // A phone shows the fields for the start and the partition only on request, or when the search uses them.
  const hasRange = search.from !== "" || search.partition !== "";
  const [isRangeOpen, setRangeOpen] = useState(hasRange);
  useLayoutEffect(() => setRangeOpen((isOpen) => isOpen || hasRange), [search.from, search.partition]);
  const send = ({ start, at, find, partition }: typeof fields, isLive = search.isLive): void =>
    submit({ from: startOf(at.trim()).from || start, find: find.trim(), partition: partition.trim(), isLive });
  const bind = (name: keyof typeof fields): { value: string; onInput(event: { currentTarget: HTMLInputElement }): void } => ({
    value: fields[name],
    onInput: ({ currentTarget: { value } }) => setFields((before) => ({ ...before, [name]: value })),
  });
  const submitted = (event: SubmitEvent): void => {
    event.preventDefault();
    send(fields);
  };
  const startChosen = (start: string): void => {
    setFields({ ...fields, start, at: "" });
    send({ ...fields, start, at: "" });
  };
  return (
    <form class={isRangeOpen ? "search" : "search range-closed"} role="search" onSubmit={submitted}>
      <label class="search-from">
        From
        <select name="from" value={fields.at === "" ? fields.start : TYPED} onChange={(event) => startChosen(event.currentTarget.value)}>
          {Array.from(starts, ([value, title]) => (
            <option key={value} value={value}>
              {title}
            </option>
          ))}
          {fields.at === "" ? null : (
            <option value={TYPED} disabled>
              an offset or time
            </option>
          )}
        </select>
      </label>
      <label class="search-at">
        or an offset or time ({zoneText()})
        <input name="at" placeholder="2026-01-31 12:00" {...bind("at")} />
      </label>
      <label class="search-partition">
        Partition
        <input name="partition" inputMode="numeric" placeholder="all" {...bind("partition")} />
      </label>
      <label class="wide search-find">
        Find
        <input
          name="text"
          type="search"
          placeholder="tea and value.total>100"
          title="Text or conditions: tea, key=k5, value.total>100, or tea and headers.source=web"
          {...bind("find")}
        />
      </label>
      <button type="submit">Search</button>
      <label class="check">
        <input type="checkbox" checked={search.isLive} onChange={(event) => send(fields, event.currentTarget.checked)} /> Live
      </label>
      <button type="button" class="search-range" aria-expanded={isRangeOpen} onClick={() => setRangeOpen(!isRangeOpen)}>
        Range <span aria-hidden="true">{isRangeOpen ? "▴" : "▾"}</span>
      </button>
    </form>
  );
}
