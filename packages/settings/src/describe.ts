import { pb } from "@ottla/protocol";
import { brokerSettingRows } from "./broker-settings.ts";
import { inertBrokerSettings } from "./inert-broker-settings.ts";
import { groupConfig, groupSettingRows } from "./group-config.ts";
import { inertGroupSettings } from "./inert-group-settings.ts";
import type { LoadedConfig } from "./load.ts";
import { nodeSettings, type NodeConfig } from "./node-settings.ts";
import { listenerSetting } from "./per-listener.ts";
import { dottedName, valueTypes, type Setting } from "./setting.ts";
import { topicConfigNames, topicSetting, topicSettings } from "./topic.ts";
import { inheritedSettings } from "./topic-settings.ts";

/** Describes all settings of a topic, including defaults and inert settings, as Kafka's tools expect.
 * @param overrides the values stored with the topic, which were checked when they were stored */
export function describeTopicConfig(node: NodeConfig, overrides: ReadonlyMap<string, string>): pb.DescribedConfig[] {
  const effective = topicSettings(node, overrides);
  const fromNode = inheritedSettings(node);
  const isSameWithout = (name: string): boolean =>
    JSON.stringify(effective) === JSON.stringify(topicSettings(node, new Map([...overrides].filter(([each]) => each !== name))));
  return topicConfigNames().map((name) => {
    const found = topicSetting(name);
    if (found === undefined) throw new Error(`Cannot describe topic setting ${name}: it is listed but not in the table`);
    // `key` is null for an inert setting: one of Kafka's settings that is stored and shown, but has no effect in Ottla.
    const { key } = found;
    const setting = found.setting;
    const override = overrides.get(name);
    const byDefault = setting.format(setting.default);
    const inherited = key === null ? byDefault : setting.format(fromNode[key]);
    const value = override ?? (key === null ? byDefault : setting.format(effective[key]));
    // Some inert settings tighten another one, as flush.ms does flush.policy. That one is then shown as set by the topic.
    const tightensAnother = key === null && override !== undefined && !isSameWithout(name);
    // A retention that is set to the default value differs from the default: it deletes the unfinished records of share groups.
    const isDefault = inherited === byDefault && (key !== "retentionMs" || node.hasDefaultRetention);
    return row(name, setting, {
      value,
      source:
        override !== undefined || value !== inherited
          ? pb.ConfigSource.SOURCE_TOPIC
          : isDefault
            ? pb.ConfigSource.SOURCE_DEFAULT
            : pb.ConfigSource.SOURCE_STATIC,
      readOnly: false,
      withoutEffect: key === null && !tightensAnother,
    });
  });
}

/** Describes the settings of a node, including those for single listeners. */
export function describeNodeConfig(loaded: LoadedConfig): pb.DescribedConfig[] {
  const listenerRows = [...loaded.entries].flatMap(([name, { value }]) => {
    const found = listenerSetting(name);
    return found === null
      ? []
      : [row(name, found.setting, { value, source: pb.ConfigSource.SOURCE_STATIC, readOnly: true, withoutEffect: false })];
  });
  const nodeRows = Object.entries(nodeSettings).flatMap(([key, each]) => {
    const setting = each as Setting<unknown>;
    const name = dottedName(key);
    const entry = loaded.entries.get(name);
    if (entry === undefined) throw new Error(`Cannot describe ${name}: the loaded configuration has no entry for it`);
    const source = entry.source === "default" ? pb.ConfigSource.SOURCE_DEFAULT : pb.ConfigSource.SOURCE_STATIC;
    const rest = { source, readOnly: true, withoutEffect: false };
    // Each form of the setting in a larger unit, such as log.retention.hours, gets its own row.
    const coarser = (setting.coarser ?? []).map((form) =>
      row(form.name, setting, { value: toLargerUnit(entry.value, form.factor), ...rest }),
    );
    return [row(name, setting, { value: entry.value, ...rest }), ...coarser];
  });
  return [...nodeRows, ...listenerRows];
}

/** Describes the settings of a broker that are stored in the cluster metadata.
 * @param stored their values, which were checked when they were stored */
export function describeBrokerConfig(stored: ReadonlyMap<string, string>): pb.DescribedConfig[] {
  return [...brokerSettingRows, ...inertBrokerSettings].map(([name, setting]: [string, Setting<unknown>]) => {
    const value = stored.get(name);
    return row(name, setting, {
      value: value ?? setting.format(setting.default),
      source: value === undefined ? pb.ConfigSource.SOURCE_DEFAULT : pb.ConfigSource.SOURCE_BROKER,
      readOnly: false,
      withoutEffect: inertBrokerSettings.has(name),
    });
  });
}

/** Describes all settings of a group, whether the group exists or not, as Kafka's tools expect.
 * @param own the values stored for the group, which were checked when they were stored */
export function describeGroupConfig(node: NodeConfig, own: ReadonlyMap<string, string>): pb.DescribedConfig[] {
  const effective = new Map(Object.entries(groupConfig(node, own)).map(([key, value]) => [dottedName(key), String(value)]));
  return [...groupSettingRows, ...inertGroupSettings].map(([name, setting]: [string, Setting<unknown>]) => {
    const byDefault = setting.format(setting.default);
    const value = effective.get(name) ?? own.get(name) ?? byDefault;
    // A value that the group has not set, and that is not the default, comes from the node's configuration.
    const inheritedSource = value === byDefault ? pb.ConfigSource.SOURCE_DEFAULT : pb.ConfigSource.SOURCE_STATIC;
    const source = own.has(name) ? pb.ConfigSource.SOURCE_GROUP : inheritedSource;
    return row(name, setting, { value, source, readOnly: false, withoutEffect: inertGroupSettings.has(name) });
  });
}

/**
 * Converts a value to a larger unit; undefined if the result is not a whole number. A negative value, such as -1 for no limit, is the same
 * in every unit.
 */
function toLargerUnit(text: string, factor: number): string | undefined {
  const value = BigInt(text);
  if (value < 0n) return text;
  return value % BigInt(factor) === 0n ? String(value / BigInt(factor)) : undefined;
}

function row(
  name: string,
  setting: Setting<unknown>,
  rest: Pick<pb.DescribedConfig, "value" | "source" | "readOnly" | "withoutEffect">,
): pb.DescribedConfig {
  const sensitive = setting.type === "password";
  return {
    name,
    ...rest,
    ...(sensitive ? { value: undefined } : {}),
    sensitive,
    valueType: valueTypes[setting.type],
    documentation: setting.doc,
  };
}
