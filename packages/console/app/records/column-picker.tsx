import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { count } from "../format.ts";
import { passesFilter } from "../use-filter.ts";
import { JsonLine } from "./json-line.tsx";
import { titleOf } from "./record-fields.ts";
import { type Columns, MAX_COLUMNS } from "./use-columns.ts";

const MAX_LISTED = 100;

/** The dialog in which the user chooses the columns of the records. A change applies immediately. */
export function ColumnPicker({ columns: { shown, isAutomatic, sample, choose }, close }: { columns: Columns; close(): void }): JSX.Element {
  const element = useRef<HTMLDialogElement>(null);
  useEffect(() => element.current?.showModal(), []);
  const [filter, setFilter] = useState("");
  // The list does not move while boxes are checked or records arrive.
  const [fields] = useState(() => [...new Set([...shown, "key", "value", ...sample.keys()])]);
  // A field is also found by the name that it has in a condition, such as value.total.
  const found = fields.filter((field) => (filter.includes(".") && passesFilter(field, filter)) || passesFilter(titleOf(field), filter));
  return (
    <dialog ref={element} onClose={close} class="column-picker" aria-label="Columns">
      <h2>Columns</h2>
      <input
        type="search"
        aria-label="Filter fields"
        placeholder="Filter fields"
        onInput={(event) => setFilter(event.currentTarget.value)}
      />
      <div class="fields">
        {found.slice(0, MAX_LISTED).map((field) => (
          <label key={field} class="check">
            <input
              type="checkbox"
              checked={shown.includes(field)}
              disabled={shown.length >= MAX_COLUMNS && !shown.includes(field)}
              onChange={(event) => choose(event.currentTarget.checked ? [...shown, field] : shown.filter((each) => each !== field))}
            />
            <span>{field === "value" ? "Whole value" : titleOf(field)}</span>
            <code aria-hidden="true">
              <JsonLine json={sample.get(field)?.[0] ?? ""} maxLength={60} />
            </code>
          </label>
        ))}
        {found.length > MAX_LISTED ? <p class="quiet">Filter to see the other {count(found.length - MAX_LISTED)}.</p> : null}
        {found.length === 0 ? <p class="quiet">These records have no such field.</p> : null}
      </div>
      <p class="quiet">Up to {MAX_COLUMNS} columns. This browser remembers them for the topic.</p>
      <div class="buttons">
        <button type="button" disabled={isAutomatic} onClick={() => choose(null)}>
          Pick automatically
        </button>
        <button type="button" class="main" onClick={() => element.current?.close()}>
          Done
        </button>
      </div>
    </dialog>
  );
}
