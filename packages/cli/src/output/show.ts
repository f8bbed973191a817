import type { Terminal } from "../terminal.ts";
import { type Cell, type Column, table } from "./table.ts";

/** How a list of items is shown as a table. */
export interface View<Item> {
  /** Printed to standard error instead of a table without rows. */
  readonly emptyMessage?: string;
  readonly columns: readonly Column[];
  row(item: Item): readonly Cell[];
}

/** Prints items as a table, or as one JSON array with --json. */
export async function printItems<Item>(terminal: Terminal, json: boolean, items: readonly Item[], view: View<Item>): Promise<void> {
  return json ? showJson(terminal, items) : printTable(terminal, items, view);
}

export async function printTable<Item>(terminal: Terminal, items: readonly Item[], view: View<Item>): Promise<void> {
  if (items.length > 0) return terminal.write(table(view.columns, items.map(view.row)));
  if (view.emptyMessage) terminal.error(`${view.emptyMessage}\n`);
}

export function showJson(terminal: Terminal, value: unknown): Promise<void> {
  return terminal.write(`${JSON.stringify(value, null, 2)}\n`);
}
