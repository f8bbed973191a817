export interface Property {
  readonly name: string;
  readonly value: string;
  /** The value as it is in the file, with its escapes. */
  readonly rawValue: string;
  /** The number of the line on which the property begins, from 1. */
  readonly line: number;
  /** What is wrong with an escape in the property, if there is an invalid one. */
  readonly problem?: string;
}

/**
 * Parses a `.properties` file as java.util.Properties does. Lines that start with `#` or `!` are comments. `=`, `:` or white space
 * separates name and value. A backslash continues a line at its end, and elsewhere begins an escape: `\t \n \r \f \uXXXX`, or any other
 * character for itself.
 */
export function parseProperties(text: string): Property[] {
  const lines = text.replace(/^\uFEFF/, "").split(/\r\n|\n|\r/);
  const properties: Property[] = [];
  for (let index = 0; index < lines.length;) {
    const line = index + 1;
    let logical = trimStart(lines[index++]);
    if (logical === "" || logical.startsWith("#") || logical.startsWith("!")) continue;
    while (endsInContinuation(logical)) {
      logical = logical.slice(0, -1);
      if (index === lines.length) break;
      logical += trimStart(lines[index++]);
    }
    if (logical !== "") properties.push(parseLine(logical, line));
  }
  return properties;
}

function trimStart(line: string | undefined): string {
  return (line ?? "").replace(/^[ \t\f]+/, "");
}

function endsInContinuation(line: string): boolean {
  let backslashes = 0;
  while (line[line.length - 1 - backslashes] === "\\") backslashes++;
  return backslashes % 2 === 1;
}

function parseLine(logical: string, line: number): Property {
  // The name ends at the first `=`, `:` or white space that is not escaped.
  let end = 0;
  while (end < logical.length && !/[=: \t\f]/.test(logical.charAt(end))) end += logical[end] === "\\" ? 2 : 1;
  const separator = /^[ \t\f]*[=:]?[ \t\f]*/.exec(logical.slice(end))?.[0].length;
  const rawValue = logical.slice(end + (separator ?? 0));
  // Matches a `\u` without four hexadecimal digits, unless its backslash is itself escaped.
  const badEscape = /(?:^|[^\\])(?:\\\\)*(\\u(?![0-9A-Fa-f]{4}).{0,4})/.exec(logical)?.[1];
  const problem =
    badEscape === undefined
      ? {}
      : { problem: `has the escape ${badEscape}; \\u must be followed by four hexadecimal digits, and a backslash itself is written \\\\` };
  return { name: unescape(logical.slice(0, end)), value: unescape(rawValue), rawValue: rawValue, line, ...problem };
}

const escapes = new Map([
  ["t", "\t"],
  ["n", "\n"],
  ["r", "\r"],
  ["f", "\f"],
]);

/** Replaces the escapes in a name or value by the characters that they stand for. */
export function unescape(text: string): string {
  return text.replace(/\\(?:u([0-9A-Fa-f]{4})|(.)|$)/gs, (_, code: string | undefined, letter: string | undefined) => {
    if (code !== undefined) return String.fromCharCode(Number.parseInt(code, 16));
    return letter === undefined ? "" : (escapes.get(letter) ?? letter);
  });
}
