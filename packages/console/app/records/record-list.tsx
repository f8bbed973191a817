import type { JSX } from "preact";
import { useContext, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { timeText } from "../format.ts";
import { visibleText } from "../visible-text.ts";
import { withTypes } from "./binary-fields.ts";
import { ColumnPicker } from "./column-picker.tsx";
import { type OutgoingRecord, parseDeadLetter } from "./outgoing-record.ts";
import { type Column, columnOf, RecordCells } from "./record-cells.tsx";
import { RecordDetail } from "./record-detail.tsx";
import { titleOf } from "./record-fields.ts";
import type { DisplayRecord, SchemaLabel } from "./record-store.ts";
import { SchemaLink } from "./schema-label.tsx";
import { SentBackContext } from "./send-back.tsx";
import { placeOf } from "./stored-records.ts";
import { TypeSelect, useTypeChoice } from "./type-choice.tsx";
import { useColumns } from "./use-columns.ts";
import { useVisibleRows } from "./use-visible-rows.ts";

const MAX_SCHEMAS = 3;

interface RecordListProps {
  readonly records: readonly DisplayRecord[];
  /** Whether new records keep arriving. */
  readonly isLive: boolean;
  /** The expanded record, as "partition/offset". */
  readonly open: string | null;
  setOpen(place: string | null): void;
  sendBack(draft: OutgoingRecord): void;
}

/** A list with one line for each record. One record at a time can be expanded. */
export function RecordList({ records, isLive, open, ...rest }: RecordListProps): JSX.Element | null {
  // While a record is expanded a live list is frozen, so that new records do not push it out of view.
  const shown = useRef(records);
  if (!isLive || open === null || !shown.current.some((record) => placeOf(record) === open)) shown.current = records;
  if (shown.current.length === 0) return null;
  return <Rows records={shown.current} isFrozen={shown.current !== records} open={open} {...rest} />;
}

function Rows({ records, isFrozen, open, setOpen, sendBack }: Omit<RecordListProps, "isLive"> & { isFrozen: boolean }): JSX.Element {
  const isSentBack = useContext(SentBackContext);
  const list = useRef<HTMLOListElement>(null);
  const places = useMemo(() => records.map(placeOf), [records]);
  const [focused, setFocused] = useState<string | null>(null);
  const [isPicking, setPicking] = useState(false);
  const { rows, gapAfter, measure } = useVisibleRows(list, places, [places.indexOf(open ?? ""), places.indexOf(focused ?? "")]);
  const [keyChoice, valueChoice] = [useTypeChoice(records, "key"), useTypeChoice(records, "value")];
  const types = { key: keyChoice.type, value: valueChoice.type };
  const typed = useMemo(() => records.map((record) => withTypes(record, types)), [records, types.key, types.value]);
  const choice = useColumns(typed);
  // Columns only grow, or they would jitter as records arrive.
  const widths = useRef(new Map<string, number>()).current;
  const grown = (column: Column): Column => {
    widths.set(column.field, Math.max(column.width, widths.get(column.field) ?? 0));
    return { ...column, width: widths.get(column.field) ?? 0 };
  };
  const columns = useMemo(
    () => choice.shown.map((field) => grown(columnOf(field, choice.sample.get(field)))),
    [choice.shown.join(), choice.sample],
  );
  const timeWidth = Math.max(...[records[0], records.at(-1)].map((record) => timeText(record?.timestamp ?? 0).length));
  const placeWidth = Math.max(14, ...places.map(({ length }) => length));
  const tracks = columns.map(({ field, width }) => (field === "value" ? "minmax(20ch, 1fr)" : `minmax(0, ${width}ch)`));
  const template = `${timeWidth}ch ${placeWidth}ch ${tracks.join(" ")}${choice.shown.includes("value") ? "" : " minmax(5rem, 1fr)"}`;

  // A row that the keyboard moves to may have to be rendered first.
  const isMoving = useRef(false);
  useLayoutEffect(() => {
    if (isMoving.current) list.current?.querySelector<HTMLElement>(`[data-index="${places.indexOf(focused ?? "")}"] > .row`)?.focus();
    isMoving.current = false;
  });
  // A link can open a record that is far down the page.
  const isOpenListed = places.includes(open ?? "");
  useLayoutEffect(() => {
    list.current?.querySelector('[aria-expanded="true"]')?.scrollIntoView({ block: "nearest" });
  }, [open, isOpenListed]);
  const move = (event: KeyboardEvent, index: number): void => {
    const place = places[{ ArrowDown: index + 1, ArrowUp: index - 1, Home: 0, End: places.length - 1 }[event.key] ?? -1];
    if (place === undefined || event.altKey || event.metaKey) return;
    event.preventDefault();
    isMoving.current = place !== focused;
    setFocused(place);
  };

  return (
    <div class="record-list" style={{ "--columns": template }}>
      <div class="about">
        <p class="quiet">{isFrozen ? "New records are not shown while a record is expanded." : <Schemas records={records} />}</p>
        <TypeSelect choice={keyChoice} />
        <TypeSelect choice={valueChoice} />
        <button type="button" class="small" onClick={() => setPicking(true)}>
          Columns…
        </button>
      </div>
      <div class="heads" aria-hidden="true">
        <span>
          <span>Time</span>
        </span>
        <span>
          <span>Partition/offset</span>
        </span>
        {columns.map(({ field, isNumber }) => (
          <span key={field} class={isNumber ? "number" : ""} title={visibleText(field)}>
            <span>{titleOf(field)}</span>
          </span>
        ))}
      </div>
      <ol class="records" aria-label="Records" ref={list} style={{ paddingBottom: `${gapAfter}px` }}>
        {rows.map(({ index, gap }) => {
          const record = records[index] as DisplayRecord;
          const place = placeOf(record);
          return (
            <li
              key={place}
              ref={measure}
              data-index={index}
              aria-posinset={index + 1}
              aria-setsize={records.length}
              style={{ marginTop: `${gap}px` }}
            >
              <button
                type="button"
                class="row"
                aria-expanded={open === place}
                onClick={() => setOpen(open === place ? null : place)}
                onFocus={() => setFocused(place)}
                onKeyDown={(event) => move(event, index)}
              >
                <time>{record.timestamp < 0 ? "" : timeText(record.timestamp)}</time>
                <span class="place">
                  {place}
                  {isSentBack(record) && parseDeadLetter(record)?.draft ? (
                    <span role="img" aria-label="sent back" title="Sent back">
                      {" ↩"}
                    </span>
                  ) : null}
                </span>
                <RecordCells record={typed[index] as DisplayRecord} columns={columns} />
              </button>
              {open === place ? <RecordDetail record={record} types={types} sendBack={sendBack} /> : null}
            </li>
          );
        })}
      </ol>
      {isPicking ? <ColumnPicker columns={choice} close={() => setPicking(false)} /> : null}
    </div>
  );
}

/** The schemas that have decoded the values. */
function Schemas({ records }: { records: readonly DisplayRecord[] }): JSX.Element | null {
  const schemas = new Map<string, SchemaLabel>();
  for (const { valueSchema } of records) if (valueSchema !== undefined) schemas.set(`${valueSchema.id} ${valueSchema.name}`, valueSchema);
  if (schemas.size === 0) return null;
  return (
    <>
      Decoded with{" "}
      {[...schemas].slice(0, MAX_SCHEMAS).map(([id, schema], at) => (
        <span key={id}>
          {at === 0 ? "" : "; "}
          <SchemaLink schema={schema} />
        </span>
      ))}
      {schemas.size > MAX_SCHEMAS ? ` and ${schemas.size - MAX_SCHEMAS} more` : ""}
    </>
  );
}
