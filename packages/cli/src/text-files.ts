import { readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { decodeText } from "@ottla/host";
import { UsageError } from "./exit-codes.ts";

/** Reads a file that holds a single value, such as a password. */
export function readValueFile(path: string): string {
  return decodeText(readFileSync(path));
}

/** Reads a .properties file.
 * @throws UsageError when it cannot be read */
export async function readSettingsFile(path: string): Promise<string> {
  const bytes = await readFile(path).catch((error: Error) => {
    throw new UsageError(`Cannot read ${path}: ${error.message}`);
  });
  return decodeSettings(path, bytes);
}

/** Comments may have any encoding, because Java's tools write them in Latin-1.
 * @throws UsageError if a setting is not valid text */
export function decodeSettings(path: string, bytes: Buffer): string {
  const text = decodeText(bytes, { lenient: true });
  const at = text.split(/\r\n|\n|\r/).findIndex((line) => !/^\s*[#!]/.test(line) && (line.includes("\ufffd") || line.includes("\0")));
  if (at >= 0) throw new UsageError(`Cannot read ${path}: line ${at + 1} is not text in UTF-8; save the file as UTF-8`);
  return text;
}
