import { didYouMean, ProtocolError } from "@ottla/protocol";
import { brokerSettingName, topicSettingName } from "./setting-names.ts";
import { inertBrokerSettings } from "./inert-broker-settings.ts";
import { double, long } from "./setting-types.ts";
import { checkValue, dottedName, type Setting, type ValuesOf } from "./setting.ts";
import { checkTopicConfig } from "./topic.ts";

const unlimited = Number.MAX_SAFE_INTEGER;

/**
 * The settings of a broker that are stored in the cluster metadata instead of the broker's file. They are changed by command and apply at
 * once.
 */
export const brokerSettingTable = {
  leaderReplicationThrottledRate: long({
    default: unlimited,
    min: 1,
    doc: "The maximum total rate, in bytes per second, at which the broker as a leader sends to out-of-sync replicas listed in leader.replication.throttled.replicas.",
  }),
  followerReplicationThrottledRate: long({
    default: unlimited,
    min: 1,
    doc: "The maximum total rate, in bytes per second, at which the broker fetches for its out-of-sync replicas listed in follower.replication.throttled.replicas.",
  }),
  logCleanerBackoffMs: long({
    default: 15_000,
    max: 2_147_483_647,
    doc: "How long compaction pauses when no log needs it, in milliseconds.",
  }),
  logCleanerDedupeBufferSize: long({
    default: 128 * 1024 * 1024,
    min: 1024 * 1024,
    max: 32 * 1024 * 1024 * 1024,
    doc: "Memory for compaction's map from each key to its last record, in bytes. Each key needs 30 bytes. The memory is given back once a round of compaction finds nothing to do. A log with more keys is compacted in parts. The default is lower on a node with less than 4 GiB of memory (node.memory.bytes).",
  }),
  logCleanerIoMaxBytesPerSecond: double({
    default: Number.MAX_VALUE,
    min: 1,
    max: Number.MAX_VALUE,
    doc: "The maximum number of bytes per second that compaction reads and writes.",
  }),
} as const;

/** The values for one broker. Rates are in bytes per second; the maximum value means no limit. */
export interface BrokerSettings extends ValuesOf<typeof brokerSettingTable> {}

/** The settings by dotted name. */
export const brokerSettingRows: ReadonlyMap<string, Setting<number>> = new Map(
  Object.entries(brokerSettingTable).map(([key, setting]) => [dottedName(key), setting]),
);

/**
 * Most defaults of topic settings are the same on all brokers. These two may be set for a single broker, because each broker deletes its
 * old segments independently of the others.
 */
export const perBrokerLogSettings: ReadonlySet<string> = new Set(["log.retention.ms", "log.retention.bytes"]);

/** Whether a setting is in {@link brokerSettingTable}, or is inert: a setting of Kafka that is checked and stored, but has no effect. */
export function isBrokerConfig(name: string): boolean {
  return brokerSettingRows.has(name) || inertBrokerSettings.has(name);
}

/** Checks a setting of a broker before it is stored.
 * @throws ProtocolError INVALID_CONFIG when the setting does not exist or the value is invalid */
export function checkBrokerConfig(name: string, value: string): void {
  if (perBrokerLogSettings.has(name)) return checkTopicConfig(topicSettingName(name), value);
  const setting = brokerSettingRows.get(name) ?? inertBrokerSettings.get(name);
  const topicLevelName = topicSettingName(name);
  const clusterDefaultName = brokerSettingName(topicLevelName);
  // The two functions above translate within a pair such as segment.bytes and log.segment.bytes, and return any other name unchanged.
  const isTopicSettingOrItsDefault = clusterDefaultName !== topicLevelName;
  if (isTopicSettingOrItsDefault)
    throw new ProtocolError(
      "INVALID_CONFIG",
      `"${name}" cannot be set for one broker: set ${topicLevelName} for a topic, or ${clusterDefaultName} for all brokers together`,
    );
  if (setting === undefined)
    throw new ProtocolError(
      "INVALID_CONFIG",
      `"${name}" cannot be set for one broker while it runs${didYouMean(name, [...brokerSettingRows.keys(), ...inertBrokerSettings.keys()])}; its other settings come from its file, environment and command line, and topic defaults are set for all brokers together`,
    );
  checkValue("Broker setting", name, setting, value);
}

/** The settings that apply to a broker.
 * @param stored the values in the cluster metadata, which were checked when they were stored */
export function brokerSettings(stored: ReadonlyMap<string, string>): BrokerSettings {
  const valueOf = (key: keyof BrokerSettings): number => {
    const text = stored.get(dottedName(key));
    // The second argument of `parse` receives warnings, which are ignored here.
    return text === undefined ? brokerSettingTable[key].default : brokerSettingTable[key].parse(text, () => {});
  };
  return {
    leaderReplicationThrottledRate: valueOf("leaderReplicationThrottledRate"),
    followerReplicationThrottledRate: valueOf("followerReplicationThrottledRate"),
    logCleanerBackoffMs: valueOf("logCleanerBackoffMs"),
    logCleanerDedupeBufferSize: valueOf("logCleanerDedupeBufferSize"),
    logCleanerIoMaxBytesPerSecond: valueOf("logCleanerIoMaxBytesPerSecond"),
  };
}
