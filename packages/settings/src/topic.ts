import { didYouMean, ProtocolError } from "@ottla/protocol";
import { type FlushPolicy, flushPolicyOfKafka, isStricter } from "./flush-policy.ts";
import { inertTopicSettings } from "./inert-topic-settings.ts";
import { type NodeConfig, nodeDefaults } from "./node-settings.ts";
import { topicSettingName } from "./setting-names.ts";
import { checkValue, dottedName, type Setting } from "./setting.ts";
import { inheritedSettings, topicSettingTable, type TopicKey, type TopicSettings } from "./topic-settings.ts";

/**
 * Maps the name of each topic setting that has an effect, such as retention.ms, to its key in {@link TopicSettings}. Kafka's other topic
 * settings are "inert": they are checked, stored and shown, but have no effect in Ottla.
 */
const keys: ReadonlyMap<string, TopicKey> = new Map((Object.keys(topicSettingTable) as TopicKey[]).map((key) => [dottedName(key), key]));

export function topicConfigNames(): string[] {
  return [...keys.keys(), ...inertTopicSettings.keys()];
}

/** Finds a topic setting. Returns undefined if topics have no such setting. */
export function topicSetting(name: string): { setting: Setting<unknown>; key: TopicKey | null } | undefined {
  const key = keys.get(name);
  if (key !== undefined) return { setting: topicSettingTable[key], key };
  const inert = inertTopicSettings.get(name);
  return inert && { setting: inert, key: null };
}

/** Checks a setting of a topic before it is stored.
 * @throws ProtocolError INVALID_CONFIG when the setting does not exist or the value is invalid */
export function checkTopicConfig(name: string, value: string): void {
  const found = topicSetting(name);
  if (found === undefined) {
    // For the name of a node setting, such as log.retention.ms, this gives the name of the matching topic setting; any other name comes
    // back unchanged.
    const topicLevelName = topicSettingName(name);
    const hint =
      topicLevelName === name
        ? didYouMean(name, topicConfigNames())
        : `; that is the name of the node setting, and the topic setting is called ${topicLevelName}`;
    throw new ProtocolError("INVALID_CONFIG", `Topics have no setting "${name}"${hint}`);
  }
  checkValue("Topic setting", name, found.setting, value);
}

/**
 * The topic defaults that are stored in the cluster metadata when the cluster is created. They decide when records are acknowledged and who
 * may lead, so all nodes must use the same values. Later they are changed only by command; the files of the nodes are ignored for them.
 */
export function initialClusterSettings(
  config: Pick<NodeConfig, "logFlushPolicy" | "minInsyncReplicas"> = nodeDefaults(),
): ReadonlyMap<string, string> {
  return new Map([
    ["flush.policy", topicSettingTable.flushPolicy.format(config.logFlushPolicy)],
    ["min.insync.replicas", topicSettingTable.minInsyncReplicas.format(config.minInsyncReplicas)],
  ]);
}

/** Merges the stored settings of a topic with the stored defaults of all topics. The topic's own settings win. */
export function mergeTopicSettings(defaults: ReadonlyMap<string, string>, own: ReadonlyMap<string, string>): ReadonlyMap<string, string> {
  if (defaults.size === 0) return own;
  const stored = new Map([...defaults, ...own]);
  const byDefault = own.has("flush.policy") ? undefined : defaults.get("flush.policy");
  // flush.messages and flush.ms must win over a weaker default of the cluster.
  if (
    byDefault !== undefined &&
    isStricter(
      kafkaFlushPolicy(stored),
      topicSettingTable.flushPolicy.parse(byDefault, () => {}),
    )
  )
    stored.delete("flush.policy");
  return stored;
}

function kafkaFlushPolicy(stored: ReadonlyMap<string, string>): FlushPolicy {
  return flushPolicyOfKafka({ messages: stored.get("flush.messages"), ms: stored.get("flush.ms") });
}

/** The effective settings of a topic: its stored settings, which were checked before, and for the rest those of the node. */
export function topicSettings(node: NodeConfig, overrides: ReadonlyMap<string, string>): TopicSettings {
  const settings: Record<string, unknown> = { ...inheritedSettings(node) };
  // These settings of Kafka tighten what the topic inherits. The topic's own flush.policy and timestamp limits win in the loop below.
  const flushPolicy = kafkaFlushPolicy(overrides);
  if (isStricter(flushPolicy, node.logFlushPolicy)) settings.flushPolicy = flushPolicy;
  const differenceMs = Number(overrides.get("message.timestamp.difference.max.ms") ?? Infinity);
  settings.messageTimestampBeforeMaxMs = Math.min(differenceMs, node.logMessageTimestampBeforeMaxMs);
  settings.messageTimestampAfterMaxMs = Math.min(differenceMs, node.logMessageTimestampAfterMaxMs);
  if (overrides.has("retention.ms")) settings.hasDefaultRetention = false;
  if (overrides.has("delete.retention.ms")) settings.hasDefaultDeleteRetention = false;
  // The second argument of `parse` receives warnings, which are ignored here.
  for (const [name, value] of overrides) {
    const key = keys.get(name);
    if (key !== undefined) settings[key] = topicSettingTable[key].parse(value, () => {});
  }
  // A mirror can copy the default of its source only by setting retention.ms.
  if (settings.retentionMs !== -1 && settings.retentionMs === settings.mirrorDefaultRetentionMs) settings.hasDefaultRetention = true;
  return settings as unknown as TopicSettings;
}
