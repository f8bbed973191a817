import { SchemaError } from "./errors.ts";

/** What is not closed matches to the end, or it would be searched again from each further opening. */
const stringOrComment = /"[^"\\]*(?:\\[^][^"\\]*)*"?|\/\/[^\r\n]*|\/\*[^]*?(?:\*\/|$)/g;

/** Replaces the comments in JSON with spaces, which keep the positions that errors name. Avro's Java library allows comments, so many
 * schema files have them. */
export function stripJsonComments(text: string): string {
  const isComment = (token: string): boolean => token.startsWith("//") || (token.startsWith("/*") && token.includes("*/", 2));
  return text.replace(stringOrComment, (token) => (isComment(token) ? token.replace(/[^\r\n]/g, " ") : token));
}

/** The JSON in the text of a schema file, as `ottla schema register` sends it.
 * @throws SchemaError */
export function jsonOfFile(text: string): string {
  if (text.includes("\0"))
    throw new SchemaError('The schema has zero bytes; save it as UTF-8, or name its encoding, as in readFileSync(path, "utf16le")');
  // `trim` also removes a byte-order mark.
  return stripJsonComments(text).trim();
}
