import { SchemaError } from "../formats/errors.ts";

const stringOrComment = /"[^"\\]*(?:\\.[^"\\]*)*"|\/\/[^\r\n]*|\/\*[^]*?\*\//g;

/** The JSON in the text of a schema file, as `ottla schema register` sends it. Avro's Java library allows comments, so many files have them.
 * @throws SchemaError */
export function jsonOfFile(text: string): string {
  if (text.includes("\0"))
    throw new SchemaError('The schema is in UTF-16; save it as UTF-8, or read it with readFileSync(path, "utf16le")');
  // Spaces keep the positions that errors name. `trim` also removes a byte-order mark.
  return text.replace(stringOrComment, (token) => (token.startsWith('"') ? token : token.replace(/[^\r\n]/g, " "))).trim();
}
