import { addEnvironment } from "./environment-settings.ts";
import type { ReadFile } from "./external-values.ts";
import { addFile } from "./file-settings.ts";
import { addEntry, type CollectedSettings } from "./setting-entries.ts";

/** Where the settings of a node come from. */
export interface ConfigSources {
  readonly file?: { readonly path: string; readonly text: string };
  readonly env?: Readonly<Record<string, string | undefined>>;
  /** The flags by name without the leading dashes: `log.segment.bytes`. Dashes within the name are read as dots. */
  readonly flags?: Readonly<Record<string, string>>;
  /** The settings that a shorthand flag, such as `secure`, implies. Every other source overrides them. */
  readonly implied?: { readonly flag: string; readonly settings: Readonly<Record<string, string>> };
  /**
   * Reads files that hold values, such as those that `OTTLA_…_FILE` names. If undefined, a reference to a file is a configuration error.
   */
  readonly readFile?: ReadFile;
}

/**
 * Collects the settings of all sources. From lowest to highest precedence: what a flag implies, the file, the environment (KAFKA_,
 * KAFKA_CFG_, OTTLA_), the flags.
 */
export function collectSettings(sources: ConfigSources): CollectedSettings {
  const collected: CollectedSettings = {
    entries: new Map(),
    ignored: new Map(),
    problems: [],
    warnings: new Set(),
    secretFiles: new Set(),
  };
  for (const [name, value] of Object.entries(sources.implied?.settings ?? {}))
    addEntry({ name, value, source: "flag", where: `flag --${sources.implied?.flag}` }, collected);
  if (sources.file !== undefined) addFile(sources.file, sources, collected);
  for (const prefix of ["KAFKA_", "KAFKA_CFG_", "OTTLA_"] as const) addEnvironment(prefix, sources, collected);
  for (const [flag, value] of Object.entries(sources.flags ?? {})) {
    addEntry({ name: flag.replaceAll("-", "."), value, source: "flag", where: `flag --${flag}` }, collected);
  }
  return collected;
}
