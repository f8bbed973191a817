import { messageOf } from "@ottla/runtime";

/** Reads a file that a setting names; throws when it cannot be read. */
export type ReadFile = (path: string) => string;

/** A referenced file or environment variable cannot be read. The message completes a sentence that begins with the setting's name. */
export class ValueNotFound extends Error {
  override readonly name = "ValueNotFound";
}

/**
 * Replaces `${file:/path}` by the content of the file and `${env:NAME}` by the environment variable, so that a settings file need hold no
 * secrets.
 * @throws ValueNotFound
 */
export function resolveReferences(
  value: string,
  env: Readonly<Record<string, string | undefined>>,
  readFile: ReadFile | undefined,
): string {
  return value.replace(/\$\{(file|env):([^}]*)\}/g, (_, kind: string, name: string) => {
    if (kind === "file") return valueOfFile(name, readFile);
    const found = env[name];
    if (found === undefined) throw new ValueNotFound(`names the environment variable ${name}, which is not set`);
    return found;
  });
}

/** The content of a file without the line breaks at its end, which editors put there.
 * @throws ValueNotFound */
export function valueOfFile(path: string, readFile: ReadFile | undefined): string {
  if (readFile === undefined)
    throw new ValueNotFound(`names the file ${path}, but reading files is not supported here; specify the value directly`);
  try {
    return readFile(path).replace(/[\r\n]+$/, "");
  } catch (error) {
    if (error instanceof ValueNotFound) throw error;
    throw new ValueNotFound(`names the file ${path}, which cannot be read: ${messageOf(error)}`);
  }
}
