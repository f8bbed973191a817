import type { OutgoingRecord } from "./outgoing-record.ts";

/** A header of a record that the user is about to produce: its name, and its value as text, bytes or null. */
type Header = OutgoingRecord["headers"][number];

function formatName([name]: Header): string {
  return name.replaceAll(/[\r\n]/g, " ");
}

/** A line cannot hold bytes or line breaks, so a word stands for them. */
function formatValue([, content]: Header): string | null {
  if (content === null) return null;
  return typeof content !== "string" ? "(bytes)" : /[\r\n]/.test(content) ? "(several lines)" : content;
}

function formatLine(header: Header): string {
  return header[1] === null ? formatName(header) : `${formatName(header)}=${formatValue(header)}`;
}

/** Formats headers for a text area: one `name=value` on each line. */
export function formatHeaderLines(headers: readonly Header[]): string {
  return headers.map(formatLine).join("\n");
}

/**
 * Parses the edited lines. A name or a value that was not edited stays as it is, including bytes, spaces and line breaks. A line without
 * `=` is a header with a null value.
 */
export function parseHeaderLines(text: string, original: readonly Header[]): readonly Header[] {
  const unmatched = [...original];
  const take = (fits: (header: Header) => boolean): Header | undefined => {
    const at = unmatched.findIndex(fits);
    return at < 0 ? undefined : unmatched.splice(at, 1)[0];
  };
  const parseEdited = (line: string): Header[] => {
    if (line.trim() === "") return [];
    const sameName = take((header) => line.startsWith(`${formatName(header)}=`));
    if (sameName !== undefined) return [[sameName[0], line.slice(sameName[0].length + 1)]];
    const equals = line.indexOf("=");
    if (equals < 0) return [[line.trim(), null]];
    const value = line.slice(equals + 1);
    return [[line.slice(0, equals).trim(), take((header) => formatValue(header) === value)?.[1] ?? value.trim()]];
  };
  const lines = text.split("\n");
  // The unchanged lines take their headers first, so that an edited line cannot take one of them.
  const unchanged = lines.map((line) => take((header) => formatLine(header) === line));
  return lines.flatMap((line, at) => {
    const header = unchanged[at];
    return header === undefined ? parseEdited(line) : [header];
  });
}
