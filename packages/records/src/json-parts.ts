import { createScanner } from "jsonc-parser";

export interface JsonPart {
  /** The name of an object's member; null for an item of a list. */
  readonly name: string | null;
  /** The value exactly as written: `JSON.parse` would round long numbers and lose the notation of numbers and strings. */
  readonly text: string;
  /** The line where the value begins, from 0. */
  readonly line: number;
}

/** Yields the members of a JSON object or the items of a JSON array, each with its original text.
 * @param json a valid JSON object or array */
export function* splitJson(json: string): Generator<JsonPart> {
  const scanner = createScanner(json, true);
  /** Moves to the next token and returns its first character; "" at the end of the text. */
  const next = (): string => {
    scanner.scan();
    return json.charAt(scanner.getTokenOffset());
  };
  const isList = next() === "[";
  let token = next();
  while (!closes(token)) {
    let name: string | null = null;
    if (!isList) {
      name = scanner.getTokenValue();
      next(); // the colon
      token = next();
    }
    const start = scanner.getTokenOffset();
    const line = scanner.getTokenStartLine();
    let end = start;
    for (let depth = 0; token !== "" && (depth > 0 || (token !== "," && !closes(token))); token = next()) {
      if (token === "{" || token === "[") depth += 1;
      else if (closes(token)) depth -= 1;
      end = scanner.getTokenOffset() + scanner.getTokenLength();
    }
    yield { name, text: json.slice(start, end), line };
    if (token === ",") token = next();
  }
}

/** JSON in one line, with its numbers and strings as they were written. */
export function inOneLine(json: string): string {
  if (!/[\r\n]/.test(json)) return json;
  const scanner = createScanner(json, true);
  const tokens: string[] = [];
  scanner.scan();
  while (scanner.getTokenLength() > 0) {
    tokens.push(json.slice(scanner.getTokenOffset(), scanner.getTokenOffset() + scanner.getTokenLength()));
    scanner.scan();
  }
  return tokens.join("");
}

/** Whether the token ends an object, an array or the whole text. */
function closes(token: string): boolean {
  return token === "}" || token === "]" || token === "";
}
