import { DELAYED_JOBS_UNTIL, didYouMean, isMirrorSetting, ProtocolError } from "@ottla/protocol";
import { brokerSettingRows, checkBrokerConfig, isBrokerConfig } from "./broker-settings.ts";
import { settingNames } from "./setting-entries.ts";
import { checkTopicConfig, topicConfigNames, topicSetting } from "./topic.ts";

/** Validates a cluster-wide default before it is stored: either a broker setting or the default of a topic setting.
 * @param name for the default of a topic setting, the topic-level name (retention.ms, not log.retention.ms)
 * @throws ProtocolError INVALID_CONFIG when there is no such setting, it is a static node setting, or the value is invalid */
export function checkAllBrokersConfig(name: string, value: string): void {
  if (isBrokerConfig(name)) return checkBrokerConfig(name, value);
  if (isMirrorSetting(name) || name === DELAYED_JOBS_UNTIL)
    throw new ProtocolError("INVALID_CONFIG", `"${name}" can be set only for a topic`);
  if (topicSetting(name) !== undefined) return checkTopicConfig(name, value);
  throw new ProtocolError(
    "INVALID_CONFIG",
    settingNames.has(name)
      ? `"${name}" cannot be changed while nodes run: set it in the file, the environment or the command line of each node, and restart them one by one`
      : `Nodes have no setting "${name}"${didYouMean(name, [...topicConfigNames(), ...brokerSettingRows.keys(), ...settingNames])}`,
  );
}
