import type { JSX } from "preact";
import { toFromParameter } from "../format.ts";
import { FROM_NEWEST, type Search } from "./record-search.ts";

const starts = [
  [FROM_NEWEST, "the newest"],
  ["-10m", "the last 10 minutes"],
  ["-1h", "the last hour"],
  ["-1d", "the last day"],
  ["beginning", "the beginning"],
] as const;

interface SearchFormProps {
  readonly isLive: boolean;
  setLive(isLive: boolean): void;
  search(search: Search): void;
}

/** The form above a topic's records: where to start, what to search for, and whether to follow new records. */
export function SearchForm({ isLive, setLive, search }: SearchFormProps): JSX.Element {
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    const form = new FormData(event.currentTarget as HTMLFormElement);
    const field = (name: string): string => {
      const text = form.get(name);
      return typeof text === "string" ? text.trim() : "";
    };
    search({ from: toFromParameter(field("at")) || field("from"), text: field("text") });
  };
  return (
    <form class="search" role="search" onSubmit={submit}>
      <label>
        From
        <select name="from" onChange={(event) => event.currentTarget.form?.requestSubmit()}>
          {starts.map(([value, title]) => (
            <option key={value} value={value}>
              {title}
            </option>
          ))}
        </select>
      </label>
      <label>
        or an offset or time
        <input name="at" placeholder="2026-01-31T12:00" size={15} />
      </label>
      <label class="wide">
        Find
        <input name="text" type="search" placeholder="tea, key=k5, value.total>100, or tea and headers.source=web" />
      </label>
      <button type="submit">Search</button>
      <label class="check">
        <input type="checkbox" checked={isLive} onChange={(event) => setLive(event.currentTarget.checked)} /> Live
      </label>
    </form>
  );
}
