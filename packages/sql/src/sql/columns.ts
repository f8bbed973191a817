// The application's parsers and plugins also see our results. So we select text where we can, and check what arrives.
import { asBuffer } from "@ottla/runtime";
import { SqlError } from "../errors.ts";

/** Some drivers return the text of a column with a binary collation as bytes.
 * @throws SqlError */
export function textOf(column: unknown): string {
  if (typeof column === "string") return column;
  if (ArrayBuffer.isView(column)) return asBuffer(bytesOf(column)).toString();
  throw changedError("text", column);
}

export function textOrNull(column: unknown): string | null {
  return column === null ? null : textOf(column);
}

/** @throws SqlError */
export function bytesOf(column: unknown): Uint8Array {
  if (ArrayBuffer.isView(column)) return column as Uint8Array;
  throw changedError("bytes", column);
}

function changedError(expected: string, column: unknown): SqlError {
  const fix = "Give the adapter a connection without the parser or plugin that changes results";
  return new SqlError(
    "INVALID_STATE",
    `Cannot read the tables of @ottla/sql: the driver has returned ${typeof column} in place of ${expected}. ${fix}`,
  );
}
