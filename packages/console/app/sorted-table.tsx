import type { ComponentChildren, JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { count } from "./format.ts";
import { type Order, sortRows, type SortValue } from "./sort-rows.ts";
import { classOf, type Heading, Table } from "./table.tsx";

export interface Column<Row> extends Heading {
  /** Without it, the table cannot be sorted by this column. The first click on numbers sorts the largest to the top. */
  sortBy?(row: Row): SortValue;
  cell(row: Row): ComponentChildren;
}

/** A sortable column of numbers. A cell whose number is not known is empty. */
export function numberColumn<Row>(
  title: string,
  valueOf: (row: Row) => number | null | undefined,
  textOf: (value: number, row: Row) => string = count,
): Column<Row> {
  const cell = (row: Row): string => {
    const value = valueOf(row) ?? null;
    return value === null ? "" : textOf(value, row);
  };
  return { title, isNumber: true, sortBy: valueOf, cell };
}

interface Props<Row> {
  readonly label: string;
  /** The first column holds the rows' headers. */
  readonly columns: readonly Column<Row>[];
  readonly rows: readonly Row[];
  /** The order at first. The default is that of `rows`, which also decides between equal values. */
  readonly order?: Order;
  readonly pageSize?: number;
  /** What stands in place of the rows if there are none. */
  readonly empty?: string;
  keyOf(row: Row): string | number;
  /** Called when the rows of the current page or the order change, so that a view can load details for these rows only. */
  onShown?(rows: readonly Row[], order: Order | undefined): void;
}

/** A table that sorts by a click on a column's title. It renders one page of rows, however many there are. */
export function SortedTable<Row>(props: Props<Row>): JSX.Element {
  const { label, columns, rows, keyOf, onShown, pageSize = 100, empty = "Nothing found." } = props;
  const [order, setOrder] = useState(props.order);
  const [chosenPage, setPage] = useState(0);
  const region = useRef<HTMLDivElement>(null);
  const sortedColumn = columns.find(({ title }) => title === order?.by);
  const sorted = sortedColumn?.sortBy === undefined ? rows : sortRows(rows, sortedColumn.sortBy, order?.descending === true);
  const lastPage = Math.max(0, Math.ceil(rows.length / pageSize) - 1);
  const page = Math.min(chosenPage, lastPage);
  const shown = sorted.slice(page * pageSize, (page + 1) * pageSize);
  useEffect(() => onShown?.(shown, order), [JSON.stringify(shown.map(keyOf)), order]);

  const sortBy = (column: Column<Row>): void => {
    setOrder({ by: column.title, descending: column === sortedColumn ? order?.descending !== true : column.isNumber === true });
    setPage(0);
  };
  const turnTo = (next: number): void => {
    setPage(next);
    region.current?.scrollIntoView({ block: "nearest" });
  };
  const direction = order?.descending === true ? "descending" : "ascending";
  return (
    <>
      <Table
        kind="sorted"
        label={label}
        regionRef={region}
        columns={columns.map((column) => ({
          ...column,
          sort: column === sortedColumn ? direction : undefined,
          onClick: column.sortBy && (() => sortBy(column)),
        }))}
        footer={rows.length === 0 ? <p class="quiet">{empty}</p> : null}
      >
        {shown.map((row) => (
          <tr key={keyOf(row)}>
            {columns.map((column, at) =>
              at === 0 ? (
                <th key={column.title} scope="row" class={classOf(column)}>
                  {column.cell(row)}
                </th>
              ) : (
                <td key={column.title} class={classOf(column)}>
                  {column.cell(row)}
                </td>
              ),
            )}
          </tr>
        ))}
      </Table>
      {lastPage === 0 ? null : (
        <div class="pages" role="group" aria-label={`Pages of ${label}`}>
          <span class="quiet">
            {count(page * pageSize + 1)} to {count(page * pageSize + shown.length)} of {count(rows.length)}
          </span>
          <button type="button" class="small" disabled={page === 0} onClick={() => turnTo(page - 1)}>
            Previous
          </button>
          <button type="button" class="small" disabled={page === lastPage} onClick={() => turnTo(page + 1)}>
            Next
          </button>
        </div>
      )}
    </>
  );
}
