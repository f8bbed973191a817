import { brokerSettingRows } from "./broker-settings.ts";
import { groupSettingRows } from "./group-config.ts";
import { inertGroupSettings } from "./inert-group-settings.ts";
import { inertTopicSettings } from "./inert-topic-settings.ts";
import { nodeSettings } from "./node-settings.ts";
import { dottedName, type Setting } from "./setting.ts";
import { topicSettingTable } from "./topic-settings.ts";

/** The description of a setting, for the reference, help texts and completion. */
export interface SettingRow {
  readonly name: string;
  readonly type: string;
  readonly default: string;
  /** The allowed values, as the end of a sentence: "must be …". */
  readonly allowed: string;
  readonly doc: string;
  /** Names of the same setting in larger units, such as log.retention.hours. The first one that is set wins. */
  readonly coarser: readonly string[];
}

export function nodeSettingRows(): SettingRow[] {
  return rows(Object.entries(nodeSettings).map(([key, setting]) => [dottedName(key), setting]));
}

/** The settings of a broker that are stored in the cluster metadata. */
export function clusterSettingRows(): SettingRow[] {
  return rows([...brokerSettingRows]);
}

/** The per-group settings, split in the same way as in {@link topicSettingRows}. */
export function groupSettingReference(): { effective: SettingRow[]; withoutEffect: SettingRow[] } {
  return { effective: rows([...groupSettingRows]), withoutEffect: rows([...inertGroupSettings]) };
}

/** The settings of topics: those with an effect, and Kafka's other ("inert") ones, which are only stored and shown. */
export function topicSettingRows(): { effective: SettingRow[]; withoutEffect: SettingRow[] } {
  return {
    effective: rows(Object.entries(topicSettingTable).map(([key, setting]) => [dottedName(key), setting])),
    withoutEffect: rows([...inertTopicSettings]),
  };
}

function rows(settings: readonly (readonly [string, Setting<unknown>])[]): SettingRow[] {
  return settings.map(([name, setting]) => ({
    name,
    type: setting.type,
    default: setting.defaultText ?? setting.format(setting.default),
    allowed: setting.allowed,
    doc: setting.doc,
    coarser: (setting.coarser ?? []).map((form) => form.name),
  }));
}
