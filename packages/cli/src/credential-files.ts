// The files with certificates, passwords and tokens. A command reads them again for each connection, because they may be renewed.
import { readFileSync, statSync } from "node:fs";
import { messageOf } from "@ottla/host";

/** The last content of each file that a command has named, by path. */
const lastRead = new Map<string, Buffer>();

/**
 * Returns the file's previous content while it is missing or empty, as it is for a moment during a renewal. A pipe, such as that of
 * `--password-file <(pass show kafka)`, is read only once.
 * @throws if the file has never been readable
 */
export function readCredentialFile(path: string): Buffer {
  const previous = lastRead.get(path);
  try {
    if (previous !== undefined && !statSync(path).isFile()) return previous;
    const bytes = readFileSync(path);
    if (previous !== undefined && bytes.length === 0) return previous;
    lastRead.set(path, bytes);
    return bytes;
  } catch (error) {
    if (previous === undefined) throw error;
    return previous;
  }
}

/** The message of a failed read without the path, because somebody may have written the secret in place of its file. */
export function whyUnreadable(error: unknown): string {
  return messageOf(error).replace(/, \w+ '.*/s, "");
}
