import { messageOf } from "@ottla/runtime";
import { didYouMean, editDistance, nearestName } from "@ottla/protocol";
import type { ConfigProblem } from "./config-error.ts";
import { type ReadFile, ValueNotFound } from "./external-values.ts";
import { ignoredKafkaSetting } from "./kafka-names.ts";
import { nodeSettings } from "./node-settings.ts";
import { listenerSetting } from "./per-listener.ts";
import { HIDDEN } from "./secret.ts";
import { brokerSettingName } from "./setting-names.ts";
import { dottedName, type Setting } from "./setting.ts";

/** An unparsed setting from the file, the environment or a flag. */
export interface Entry {
  readonly name: string;
  readonly value: string;
  readonly source: "file" | "environment" | "flag";
  /** The exact place, for messages: `server.properties line 3`. */
  readonly where: string;
  /** The name of the environment variable, if that is the source. */
  readonly variable?: string;
}

/** The settings of all sources, before their values are checked. */
export interface CollectedSettings {
  /** The entries by setting name. For each name only the entry of the source with the highest precedence is kept. */
  readonly entries: Map<string, Entry>;
  /** The entries of Kafka's settings that have no effect in Ottla, by name. */
  readonly ignored: Map<string, Entry>;
  readonly problems: ConfigProblem[];
  /** A set, so that each warning is given once. */
  readonly warnings: Set<string>;
  /** The files that contain secrets. */
  readonly secretFiles: Set<string>;
}

/** The names of all settings, including their variants in larger units (`coarser`), such as log.retention.hours for log.retention.ms. */
export const settingNames: ReadonlySet<string> = new Set(
  Object.entries(nodeSettings).flatMap(([key, setting]) => [
    dottedName(key),
    ...((setting as Setting<unknown>).coarser ?? []).map(({ name }) => name),
  ]),
);

/** Whether a setting of this name has an effect, for the node or for one of its listeners. */
export function isSetting(name: string): boolean {
  return settingNames.has(name) || listenerSetting(name) !== null;
}

/** Whether a name differs from that of a setting only by a typing mistake. */
export function isNearlySetting(name: string): boolean {
  const nearest = nearestName(name, settingNames);
  return nearest !== null && editDistance(name, nearest) <= 2;
}

/**
 * Adds an entry, replacing any earlier one of the same name. An unknown name is recorded as a problem, an ignored Kafka setting as a
 * warning.
 */
export function addEntry(entry: Entry, { entries, ignored, problems, warnings }: CollectedSettings): void {
  if (isSetting(entry.name)) {
    entries.set(entry.name, entry);
    return;
  }
  const whyIgnored = ignoredKafkaSetting(entry.name);
  if (whyIgnored !== null) {
    ignored.set(entry.name, entry);
    warnings.add(`${entry.name} (${entry.where}) ${whyIgnored}`);
  } else
    problems.push({
      name: entry.name,
      value: shownValue(entry),
      source: entry.where,
      text: describeUnknown(entry.name),
    });
}

/** Says that there is no such setting, and which name may have been meant, as the end of a sentence. */
export function describeUnknown(name: string): string {
  // There are grpc.listeners and http.listeners, so some people look for kafka.listeners, which is called listeners.
  const bare = name.replace(/^kafka\./, "");
  const brokerName = brokerSettingName(bare);
  return `is not a setting${isSetting(brokerName) ? `; did you mean ${brokerName}?` : didYouMean(bare, settingNames)}`;
}

/** The value for messages, which are logged. It is hidden if it is a secret, and if the name is unknown: that may be a misspelt secret. */
export function shownValue({ name, value }: Pick<Entry, "name" | "value">): string {
  const isKnown = isSetting(name) || (!name.startsWith("listener.name.") && ignoredKafkaSetting(name) !== null);
  const mayHaveCredentials = /remote.?storage/i.test(name) && /[:@?]/.test(value);
  const isHidden = !isKnown || isSecret(name) || mayHaveCredentials || /pass(word|phrase)|secret|jaas|credential|token|\.key$/.test(name);
  return isHidden ? HIDDEN : value;
}

export function isSecret(name: string): boolean {
  return secretNames.has(listenerSetting(name)?.key ?? name);
}

const secretNames: ReadonlySet<string> = new Set(
  Object.entries(nodeSettings).flatMap(([key, { type }]) => (type === "password" ? [key, dottedName(key)] : [])),
);

/**
 * If the setting is a secret, wraps `readFile` so that each file it reads is added to `secretFiles`. Its error does not show the path,
 * because somebody may have written the secret in place of the path.
 */
export function trackSecretFiles(name: string, readFile: ReadFile | undefined, { secretFiles }: CollectedSettings): ReadFile | undefined {
  if (readFile === undefined || !isSecret(name)) return readFile;
  return (path) => {
    secretFiles.add(path);
    try {
      return readFile(path);
    } catch (error) {
      throw new ValueNotFound(`names a file that cannot be read (${(error as { code?: string }).code ?? messageOf(error)})`);
    }
  };
}
