import { resolveReferences, ValueNotFound } from "./external-values.ts";
import { ignoredKafkaSetting } from "./kafka-names.ts";
import { parseProperties, type Property, unescape } from "./properties.ts";
import { HIDDEN } from "./secret.ts";
import { addEntry, type CollectedSettings, isNearlySetting, isSecret, isSetting, trackSecretFiles, shownValue } from "./setting-entries.ts";
import type { ConfigSources } from "./sources.ts";

/** Adds the settings of a `.properties` file. */
export function addFile(file: { path: string; text: string }, { env = {}, readFile }: ConfigSources, collected: CollectedSettings): void {
  const lines = new Map<string, number>();
  for (const property of parseProperties(file.text)) {
    const { name, line } = property;
    const where = `${file.path} line ${line}`;
    if (!looksLikeSetting(property)) {
      collected.problems.push({ name: HIDDEN, value: HIDDEN, source: where, text: MALFORMED_LINE });
      continue;
    }
    // A value may be a reference, `${file:…}` or `${env:…}`. Each file that holds a secret is noted in `collected.secretFiles`: either the
    // file that the reference names, or this file if the secret is written in it.
    const { value, problem } = readValue(property, (text) => resolveReferences(text, env, trackSecretFiles(name, readFile, collected)));
    if (isSecret(name) && !/\$\{(file|env):/.test(property.rawValue)) collected.secretFiles.add(file.path);
    const earlierLine = lines.get(name);
    if (earlierLine !== undefined)
      collected.warnings.add(`${name} is set twice in ${file.path}, on lines ${earlierLine} and ${line}: line ${line} applies`);
    lines.set(name, line);
    if (problem === undefined) addEntry({ name, value, source: "file", where }, collected);
    else collected.problems.push({ name, value: shownValue({ name, value }), source: where, text: problem });
  }
}

const MALFORMED_LINE =
  "is not a setting, and is not shown because it may be part of a secret; write name=value, and end a line with \\ if its value continues on the next";

/** A line that has lost the backslash before it, or its `=`, has a part of a password or key where its name should be. */
function looksLikeSetting({ name, value }: Property): boolean {
  if (isSetting(name) || ignoredKafkaSetting(name) !== null) return true;
  return (value !== "" && /^[a-z]+([._-][a-z]+)+$/.test(name)) || isNearlySetting(name);
}

/** Reads the value of a property. Values of unknown settings and of ignored Kafka settings are not checked. */
function readValue({ name, value, rawValue, problem }: Property, resolve: (text: string) => string): { value: string; problem?: string } {
  // The description of a problem quotes part of the value, so a secret gets a generic description.
  const shown = (text: string): string => (shownValue({ name, value }) === HIDDEN ? HIDDEN_PROBLEM : text);
  if (problem !== undefined) return { value, problem: shown(problem) };
  if (!isSetting(name)) return { value };
  const read = readWrittenValue(rawValue);
  if ("problem" in read) return { value: rawValue, problem: shown(read.problem) };
  try {
    return { value: resolve(unescape(read.text)) };
  } catch (error) {
    if (error instanceof ValueNotFound) return { value: rawValue, problem: error.message };
    throw error;
  }
}

/** Says what may be wrong with the value of a secret without showing any of it. */
const HIDDEN_PROBLEM =
  "has a # or an unescaped backslash in its value; put quotes around it and write \\\\ for each backslash, or write ${file:/path} and keep it in a file";

/** The value of a setting in a file, still with its escapes, or what is wrong with it. */
type WrittenValue = { readonly text: string } | { readonly problem: string };

/** Matches a value that begins with a quoted text. The groups are the quote, the text inside, and whatever follows the closing quote. */
const quoted = /^(["'])((?:\\.|(?!\1)[^\\])*)\1(.*)$/s;

/**
 * Removes quotes around a value in a `.properties` file. Refuses a comment after the value, which java.util.Properties would make a part of
 * it, and single backslashes as in a Windows path, which it would drop.
 */
function readWrittenValue(raw: string): WrittenValue {
  const trimmed = raw.trim();
  // A key or certificate has its line breaks as \\n.
  if (trimmed.startsWith("-----BEGIN ")) return { text: trimmed };
  const [, , inside = "", afterQuote = ""] = quoted.exec(trimmed) ?? [];
  const isQuoted = quoted.test(trimmed) && (afterQuote === "" || /^[ \t\f]+#/.test(afterQuote));
  const comment = /(?:^|[ \t\f])#.*$/s.exec(isQuoted ? afterQuote : raw)?.[0];
  if (comment !== undefined)
    return {
      problem: `has the comment "${comment.trim()}" after the value; write it on a line of its own, or put quotes around a value that has a # in it`,
    };
  const text = isQuoted ? inside : raw;
  // The escapes are matched from left to right, so that `\\` and `\uXXXX` are skipped whole. Any other backslash before a letter or digit
  // is refused.
  const unescapedBackslash = text.match(/\\(?:u[0-9A-Fa-f]{4}|.)/gs)?.find((escape) => /^\\[A-Za-z0-9]$/.test(escape));
  if (unescapedBackslash !== undefined)
    return { problem: `has an unescaped backslash, ${unescapedBackslash}; write \\\\ for each backslash, or / in a path` };
  return { text };
}
