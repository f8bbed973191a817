import { acceptedForms, inUnit, unitOfSetting } from "@ottla/protocol";
import { ConfigError, type ConfigProblem, hideCredentials } from "./config-error.ts";
import { checkCombinations } from "./cross-checks.ts";
import { withDerivedDefaults } from "./derived-defaults.ts";
import { withDerivedSecurity } from "./derived-security.ts";
import { nodeSettings, type NodeConfig, type NodeKey } from "./node-settings.ts";
import { InvalidValue, dottedName, type Setting } from "./setting.ts";
import { configOfListener, type ListenerSettings, listenerOfVariable, listenerSetting } from "./per-listener.ts";
import { type CollectedSettings, type Entry, shownValue } from "./setting-entries.ts";
import { collectSettings, type ConfigSources } from "./sources.ts";
import { unmetProtections } from "./unmet-protections.ts";

export interface LoadedConfig {
  readonly config: NodeConfig;
  /** The warnings to log, without duplicates. */
  readonly warnings: readonly string[];
  /** The effective values by dotted name, formatted as in Kafka. */
  readonly entries: ReadonlyMap<string, ConfigEntry>;
  /** The paths of the files that contain passwords or unencrypted private keys. */
  readonly secretFiles: readonly string[];
}

export interface ConfigEntry {
  readonly value: string;
  readonly source: "default" | Entry["source"];
  /** The exact place, for messages: `server.properties line 3`. */
  readonly where: string;
}

const precedence: Readonly<Record<Entry["source"], number>> = { file: 0, environment: 1, flag: 2 };

/**
 * Loads the configuration of a node. For each setting a flag wins over the environment, the environment over the file, and the file over
 * the default.
 * @throws ConfigError listing every unknown name, invalid value and invalid combination
 */
export function loadNodeConfig(sources: ConfigSources): LoadedConfig {
  const collected = collectSettings(sources);
  const { problems, warnings } = collected;
  const values: Record<string, unknown> = {};
  const setBy = new Map<string, Entry>();
  for (const [key, setting] of allSettings) {
    values[key] = setting.default;
    const found = entryInFinestUnit(dottedName(key), setting, collected);
    if (found === null) continue;
    setBy.set(key, found.entry);
    parseEntry(found.entry, found.parse, collected, (value) => (values[key] = value));
  }
  // Settings for one listener only (listener.name.<listener>.<setting>), by the name of the listener.
  const ofListeners = new Map<string, ListenerSettings>();
  const listenerEntries = new Map<string, ConfigEntry>();
  const { listeners } = values as unknown as NodeConfig;
  // The underscores of an environment variable are read as dots, so a setting of the listener SASL_SSL can have two entries: `sasl.ssl`
  // from a variable, and `sasl_ssl` from the file or a flag. The entries are applied in ascending precedence, so that the highest
  // overwrites the other.
  for (const entry of [...collected.entries.values()].sort((one, other) => precedence[one.source] - precedence[other.source])) {
    const found = listenerSetting(entry.name);
    if (found === null) continue;
    const { key, setting } = found;
    // Turns a variable's `sasl.ssl` back into `sasl_ssl`, by comparing it with the names of the configured listeners.
    const listener = entry.source === "environment" ? listenerOfVariable(found.listener, listeners) : found.listener;
    parseEntry(
      entry,
      (warn) => setting.parse(withoutUnit(entry, setting), warn),
      collected,
      (value) => {
        ofListeners.set(listener, { ...ofListeners.get(listener), [key]: value });
        listenerEntries.set(`listener.name.${listener}.${dottedName(key)}`, {
          value: setting.format(value),
          source: entry.source,
          where: entry.where,
        });
      },
    );
  }
  if (problems.length > 0) throw new ConfigError(problems);
  const given = withDerivedDefaults({
    ...(values as unknown as NodeConfig),
    ofListeners,
    hasDefaultRetention: !setBy.has("logRetentionMs"),
    hasDefaultDeleteRetention: !setBy.has("logCleanerDeleteRetentionMs"),
  });
  const config = withDerivedSecurity(given, (key) => setBy.get(key)?.value);
  const whereOf = (key: NodeKey): string => setBy.get(key)?.where ?? "default";
  const format = (key: NodeKey): string => (nodeSettings[key] as Setting<unknown>).format(config[key]);
  checkCombinations(
    { given, config },
    (key, text) => problems.push({ name: dottedName(key), value: format(key), source: whereOf(key), text }),
    (text) => warnings.add(text),
  );
  problems.push(...unmetProtections(config, collected));
  if (problems.length > 0) throw new ConfigError(problems);
  const entries = new Map<string, ConfigEntry>([
    ...allSettings.map(
      ([key]) => [dottedName(key), { value: format(key), source: setBy.get(key)?.source ?? "default", where: whereOf(key) }] as const,
    ),
    ...listenerEntries,
  ]);
  return {
    config,
    warnings: [...warnings],
    entries,
    secretFiles: [...new Set([...collected.secretFiles, ...unencryptedKeyFiles(config)])],
  };
}

/** The files with private keys that are not encrypted. */
function unencryptedKeyFiles(config: NodeConfig): string[] {
  const listenerConfigs = [...config.ofListeners.keys()].map((name) => configOfListener(config, name));
  return [config, ...listenerConfigs].flatMap((each) => {
    // A PKCS12 keystore contains the key. With PEM, the key is in ssl.key.location if that is set, and otherwise in the keystore file.
    const password = each.sslKeystoreType === "PKCS12" ? each.sslKeystorePassword : each.sslKeyPassword;
    const file = each.sslKeystoreType === "PEM" && each.sslKeyLocation !== "" ? each.sslKeyLocation : each.sslKeystoreLocation;
    return file !== "" && password.isEmpty ? [file] : [];
  });
}

/** Parses the value of an entry with `parseValue` and passes the result to `set`. An invalid value is added to the problems instead. */
function parseEntry(
  entry: Entry,
  parseValue: (warn: (text: string) => void) => unknown,
  { problems, warnings }: CollectedSettings,
  set: (value: unknown) => void,
): void {
  const problemOf = (text: string): ConfigProblem => ({ name: entry.name, value: shownValue(entry), source: entry.where, text });
  const warn = (warning: string): void => {
    const { name, value, source, text } = hideCredentials(problemOf(warning));
    warnings.add(`${name}=${value} (${source}): ${text}`);
  };
  try {
    set(parseValue(warn));
  } catch (error) {
    if (!(error instanceof InvalidValue)) throw error;
    problems.push(problemOf(error.message));
  }
}

const allSettings = Object.entries(nodeSettings) as [NodeKey, Setting<unknown>][];

/**
 * Finds the entry that applies to a setting, with a function that parses it; null if the setting is not set. Some settings also have names
 * in larger units (`coarser`). As in Kafka the finest unit wins, whatever its source: log.retention.ms before .minutes before .hours.
 */
function entryInFinestUnit(
  name: string,
  setting: Setting<unknown>,
  { entries, warnings }: CollectedSettings,
): { entry: Entry; parse(warn: (text: string) => void): unknown } | null {
  const forms = [{ name, factor: 1 }, ...(setting.coarser ?? [])].flatMap((form) => {
    const entry = entries.get(form.name);
    return entry === undefined ? [] : [{ entry, factor: form.factor }];
  });
  const [first, ...others] = forms;
  if (first === undefined) return null;
  for (const { entry } of others)
    warnings.add(`${entry.name}=${entry.value} (${entry.where}) has no effect: ${first.entry.name} is set by ${first.entry.where}`);
  const { entry, factor } = first;
  return {
    entry,
    parse: (warn) =>
      factor === 1
        ? setting.parse(withoutUnit(entry, setting), warn)
        : parseCoarse(name, withoutUnit(entry, setting), factor, setting, warn),
  };
}

/** Converts a time or a size, such as 7d or 1GB, to the digits that a setting takes. */
function withoutUnit({ name, value }: Entry, { type }: Setting<unknown>): string {
  const unit = type === "int" || type === "long" || type === "double" ? unitOfSetting(name) : null;
  if (unit === null) return value;
  const plain = inUnit(unit, value);
  if (plain === null) throw new InvalidValue(`must be ${acceptedForms(unit)}`);
  return plain;
}

/** Parses a value given in a larger unit, such as log.retention.hours, as a value of the setting `name`. */
function parseCoarse(name: string, text: string, factor: number, setting: Setting<unknown>, warn: (text: string) => void): unknown {
  const value = fromLargerUnit(text, factor);
  try {
    return setting.parse(value, warn);
  } catch (error) {
    if (error instanceof InvalidValue) throw new InvalidValue(`is equivalent to ${name}=${value}, which ${error.message}`);
    throw error;
  }
}

/** Converts a value from a larger unit. A negative value, such as -1 for no limit, is the same in every unit. */
function fromLargerUnit(text: string, factor: number): string {
  const trimmed = text.trim();
  if (!/^-?\d{1,10}$/.test(trimmed)) throw new InvalidValue("must be a whole number");
  return trimmed.startsWith("-") ? trimmed : String(BigInt(trimmed) * BigInt(factor));
}
