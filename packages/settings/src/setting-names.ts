/** The broker settings that are defaults of topic settings, with the names of those topic settings. */
const topicNames: ReadonlyMap<string, string> = new Map([
  ["log.cleanup.policy", "cleanup.policy"],
  ["log.cleaner.min.cleanable.ratio", "min.cleanable.dirty.ratio"],
  ["log.cleaner.min.compaction.lag.ms", "min.compaction.lag.ms"],
  ["log.cleaner.max.compaction.lag.ms", "max.compaction.lag.ms"],
  ["log.cleaner.delete.retention.ms", "delete.retention.ms"],
  ["log.retention.ms", "retention.ms"],
  ["log.retention.bytes", "retention.bytes"],
  ["log.local.retention.ms", "local.retention.ms"],
  ["log.local.retention.bytes", "local.retention.bytes"],
  ["log.segment.bytes", "segment.bytes"],
  ["log.roll.ms", "segment.ms"],
  ["log.index.interval.bytes", "index.interval.bytes"],
  ["log.message.timestamp.type", "message.timestamp.type"],
  ["log.message.timestamp.before.max.ms", "message.timestamp.before.max.ms"],
  ["log.message.timestamp.after.max.ms", "message.timestamp.after.max.ms"],
  ["log.flush.policy", "flush.policy"],
  ["message.max.bytes", "max.message.bytes"],
]);

/** The name of the topic setting for which a broker setting is the default. Other names are returned unchanged. */
export function topicSettingName(brokerName: string): string {
  return topicNames.get(brokerName) ?? brokerName;
}

const brokerNames: ReadonlyMap<string, string> = new Map([...topicNames].map(([brokerName, name]) => [name, brokerName]));

/** The name of the broker setting that is the default of a topic setting. Other names are returned unchanged. */
export function brokerSettingName(topicName: string): string {
  return brokerNames.get(topicName) ?? topicName;
}
