import { escapeControlCharacters } from "@ottla/protocol";

export type Cell = string | number | boolean | null;

export interface Column {
  readonly title: string;
  /** `left` by default; numbers are aligned to the right. */
  readonly align?: "left" | "right";
}

/** Rows below a line of titles, laid out by {@link alignColumns}. */
export function table(columns: readonly Column[], rows: readonly (readonly Cell[])[]): string {
  const cells = [columns.map(({ title }) => title), ...rows.map((row) => row.slice(0, columns.length))];
  return `${alignColumns(cells, { align: columns.map(({ align }) => align) }).join("\n")}\n`;
}

/** Columns as wide as their widest cell; null is shown as "-". Each row gives one line, whatever its cells hold. */
export function alignColumns(
  rows: readonly (readonly Cell[])[],
  { gap = 2, align = [] }: { readonly gap?: number; readonly align?: readonly Column["align"][] } = {},
): string[] {
  const texts = rows.map((row) => row.map((cell) => (cell === null ? "-" : escapeControlCharacters(String(cell)))));
  const widths: number[] = [];
  for (const row of texts) for (const [at, text] of row.entries()) widths[at] = Math.max(widths[at] ?? 0, text.length);
  return texts.map((row) =>
    row
      .map((text, at) => (align[at] === "right" ? text.padStart(widths[at] ?? 0) : text.padEnd(widths[at] ?? 0)))
      .join(" ".repeat(gap))
      .trimEnd(),
  );
}
