// The settings of nodes, topics and groups: their names, types, defaults and checks.

export { type Voter } from "./addresses.ts";
export { checkAllBrokersConfig } from "./all-brokers.ts";
export { brokerSettings, checkBrokerConfig, perBrokerLogSettings, type BrokerSettings } from "./broker-settings.ts";
export { openSslCiphers } from "./cipher-suites.ts";
export { ConfigError, type ConfigProblem } from "./config-error.ts";
export { foundsAlone } from "./derived-defaults.ts";
export { clientListeners, isOnNetwork, loginListener } from "./derived-security.ts";
export { describeBrokerConfig, describeGroupConfig, describeNodeConfig, describeTopicConfig } from "./describe.ts";
export type { FlushPolicy } from "./flush-policy.ts";
export { checkGroupConfig, groupConfig, type GroupConfig, shareGroupStartMs } from "./group-config.ts";
export { groupLimits } from "./group-limits.ts";
export { metadataLimits } from "./metadata-limits.ts";
export { httpApiRequiresAuthentication, httpApiScope } from "./http-api.ts";
export { type InitialUser, initialUsers } from "./initial-users.ts";
export { insteadOfJavaPlugin } from "./java-plugins.ts";
export { ignoredKafkaSetting } from "./kafka-names.ts";
export { mayAskForProtection } from "./unmet-protections.ts";
export { type NamedListener, speaksTls } from "./listeners.ts";
export { loadNodeConfig, type ConfigEntry, type LoadedConfig } from "./load.ts";
export {
  abortedTransactionsWithinMemory,
  describeMemoryPlan,
  LEAST_MEMORY_BYTES,
  memoryBudget,
  memoryLimitOf,
  producerStatesWithinMemory,
  replicasWithinMemory,
  scaledToMemory,
  withMemoryPlan,
} from "./memory-plan.ts";
export { nodeDefaults, type NodeConfig } from "./node-settings.ts";
export { maxBatchBytes } from "./node/logs.ts";
export { RACK_AWARE_SELECTOR } from "./node/network.ts";
export { keyConversionCommands } from "./node/tls.ts";
export { anonymousAccessWarnings } from "./open-listeners.ts";
export { clientAuthOf, configOfListener } from "./per-listener.ts";
export type { PrincipalRule } from "./principal-rules.ts";
export { parseProperties } from "./properties.ts";
export { clusterSettingRows, groupSettingReference, nodeSettingRows, topicSettingRows, type SettingRow } from "./reference.ts";
export { Secret } from "./secret.ts";
export { brokerSettingName, topicSettingName } from "./setting-names.ts";
export { shownSetting } from "./shown-setting.ts";
export type { ConfigSources } from "./sources.ts";
export { testConfig } from "./test-config.ts";
export { checkTopicName, isInternalTopic, METADATA_TOPIC } from "./topic-name.ts";
export { restorePauseMs, type TopicSettings } from "./topic-settings.ts";
export { checkTopicConfig, initialClusterSettings, mergeTopicSettings, topicSettings } from "./topic.ts";
export { splitList } from "./setting-types.ts";
