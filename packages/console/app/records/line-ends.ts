// A text area turns CRLF and CR into LF. So the dialog keeps the text with its own line ends, and applies each edit to that.

const LINE_END = /\r\n?|\n/g;

/** The text as a text area has it. */
export function withLineFeeds(text: string): string {
  return text.replaceAll(LINE_END, "\n");
}

/** Gives the line ends of `before` to its edited form. A new line gets the first line end of `before`.
 * @param edited the content of the text area */
export function withLineEndsOf(before: string, edited: string): string {
  if (!before.includes("\r")) return edited;
  const ends = before.match(LINE_END) ?? [];
  const [oldLines, lines] = [before.split(LINE_END), edited.split("\n")];
  const added = lines.length - oldLines.length;
  const firstChanged = lines.findIndex((line, at) => line !== oldLines[at]);
  // The lines from the first change on have moved by the number of added lines.
  const endOf = (at: number): string | undefined =>
    firstChanged < 0 || at < firstChanged ? ends[at] : at - added >= firstChanged ? ends[at - added] : undefined;
  return lines.map((line, at) => (at === lines.length - 1 ? line : line + (endOf(at) ?? ends[0]))).join("");
}
