import { groupSettingRows } from "./group-config.ts";
import { inertGroupSettings } from "./inert-group-settings.ts";
import { inertTopicSettings } from "./inert-topic-settings.ts";
import { HIDDEN } from "./secret.ts";
import { shownValue } from "./setting-entries.ts";
import { dottedName } from "./setting.ts";
import { topicSettingTable } from "./topic-settings.ts";

const namesWithoutSecrets: ReadonlySet<string> = new Set([
  ...Object.keys(topicSettingTable).map(dottedName),
  ...[inertTopicSettings, groupSettingRows, inertGroupSettings].flatMap((rows) => [...rows.keys()]),
]);

/** The value of a setting of a topic, group or broker, or a placeholder if it may be a secret. */
export function shownSetting(name: string, value: string): string {
  // A denied attempt may have any value, and a URL may hold a password or a token.
  if (value.includes("://") && /[@?]/.test(value)) return HIDDEN;
  return namesWithoutSecrets.has(name) ? value : shownValue({ name, value });
}
