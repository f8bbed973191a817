import { onlyName, withoutCredentials } from "@ottla/protocol";
import { nodeSettingRows } from "@ottla/settings";
import { UsageError } from "./exit-codes.ts";

/**
 * Parses command-line flags into node settings by their dotted names. `--log-segment-bytes 1024`, `--log-segment-bytes=1024` and
 * `--log.segment.bytes 1024` all mean log.segment.bytes; a flag without a value is "true".
 * @throws UsageError for a word that is not a flag, a flag that is given twice, and a missing value
 */
export function parseSettingFlags(args: readonly string[]): Record<string, string> {
  const flags = new Map<string, string>();
  for (let at = 0; at < args.length; at += 1) {
    const arg = args[at] ?? "";
    if (!arg.startsWith("--") || arg.length === 2) {
      // A word after a value may be the rest of a password that has a space in it.
      const previous = [...flags.keys()].at(-1);
      const what = previous === undefined ? `"${withoutCredentials(arg)}"` : `The word after the value of --${previous}`;
      throw new UsageError(`${what} is not a setting; settings are flags, such as --data-dir ./data`);
    }
    const equals = arg.indexOf("=");
    const name = onlyName(equals < 0 ? arg : arg.slice(0, equals))
      .slice(2)
      .replaceAll("-", ".");
    let value = equals < 0 ? undefined : arg.slice(equals + 1);
    const next = args[at + 1];
    if (value === undefined && next !== undefined && !next.startsWith("--")) {
      value = next;
      at += 1;
    }
    if (value === undefined) throwUnlessBoolean(arg, name);
    if (flags.has(name)) throw new UsageError(`--${name} is given twice; pass it only once`);
    flags.set(name, value ?? "true");
  }
  return Object.fromEntries(flags);
}

/**
 * Rejects a flag without a value, as when a script passes an unset variable, unless its setting is boolean. An unknown name passes here and
 * is rejected later, with a suggestion of the closest known name.
 */
function throwUnlessBoolean(flag: string, name: string): void {
  const setting = nodeSettingRows().find((row) => row.name === name);
  if (setting && setting.type !== "boolean") throw new UsageError(`${flag} has no value; expected ${setting.allowed}`);
}
