import { getOrCreate } from "@ottla/host";
import { majority, replicationFactor, requiredRights } from "@ottla/metadata";
import { DELAYED_JOBS_UNTIL, pb, ProtocolError } from "@ottla/protocol";
import {
  brokerSettingName,
  describeBrokerConfig,
  describeGroupConfig,
  describeNodeConfig,
  describeTopicConfig,
  type NodeConfig,
  nodeDefaults,
  perBrokerLogSettings,
  topicSettingName,
  topicSettings,
} from "@ottla/settings";
import { requireClusterRight, requireRight } from "../../access/checks.ts";
import type { Components } from "../components.ts";
import type { RequestContext } from "../context.ts";
import { describeRootLogger, isBrokerLogger } from "./broker-loggers.ts";

/** The sources of a value, with Kafka's numbers. `broker` and `cluster` are dynamic settings; `node` is the node's static configuration. */
export const configSource = { topic: 1, broker: 2, cluster: 3, node: 4, default: 5, logger: 6, group: 8 } as const;

export interface ConfigSynonym {
  readonly name: string;
  readonly value: string | null;
  readonly source: number;
}

/** A setting with its effective value. `synonyms` lists the values from all sources by precedence; the first is the effective one. */
export interface ConfigEntry extends Omit<pb.DescribedConfig, "source"> {
  readonly source: number;
  readonly synonyms: readonly ConfigSynonym[];
}

/**
 * All settings of a topic, a group or this node, or its log level. A broker resource with an empty name stands for the whole cluster.
 * @param parts the components of this broker, such as its configuration and its `image` of the cluster metadata
 * @throws ProtocolError TOPIC_AUTHORIZATION_FAILED, GROUP_AUTHORIZATION_FAILED, CLUSTER_AUTHORIZATION_FAILED, UNKNOWN_TOPIC_OR_PARTITION,
 *   INVALID_REQUEST
 */
export function configEntries(
  components: Components<"access" | "config" | "image" | "loaded" | "logLevel" | "nodeId">,
  context: RequestContext,
  { type, name }: Pick<pb.ConfigResource, "type" | "name">,
): ConfigEntry[] {
  const { image, nodeId } = components;
  if (type === pb.ResourceType.RESOURCE_TOPIC) {
    requireRight(components, context, requiredRights.describeConfigs, "topic", name);
    const topic = image.topicByName(name);
    const first = topic?.partitions[0];
    if (topic !== undefined && first !== undefined) return topicConfigEntries(components, topic.configs, replicationFactor(first));
    throw new ProtocolError("UNKNOWN_TOPIC_OR_PARTITION", `There is no topic "${name}", so its settings cannot be described`);
  }
  if (type === pb.ResourceType.RESOURCE_GROUP) {
    requireRight(components, context, requiredRights.describeGroupConfigs, "group", name);
    if (name !== "") return groupEntries(components, name);
    throw new ProtocolError(
      "INVALID_REQUEST",
      "There are no settings for all groups at once: name a group, or see group.consumer.session.timeout.ms of a broker",
    );
  }
  if (isBrokerLogger(type)) {
    requireClusterRight(components, context, requiredRights.describeBrokerConfigs);
    return [{ ...describeRootLogger(components, name), source: configSource.logger, synonyms: [] }];
  }
  if (type !== pb.ResourceType.RESOURCE_BROKER)
    throw new ProtocolError(
      "INVALID_REQUEST",
      `Cannot describe settings of resources of type ${type}: topics are 2, brokers 4, groups 32, broker loggers 8`,
    );
  requireClusterRight(components, context, requiredRights.describeBrokerConfigs);
  if (name === "") return clusterEntries(components);
  if (name === String(nodeId)) return nodeEntries(components);
  throw new ProtocolError("INVALID_REQUEST", `Node ${nodeId} cannot describe the settings of node "${name}": ask that node itself`);
}

/** All settings of a topic, including the values that it inherits.
 * @param topicConfigs the topic's own overrides
 * @param factor the topic's replication factor */
export function topicConfigEntries(
  { config, image }: Components<"config" | "image">,
  topicConfigs: ReadonlyMap<string, string>,
  factor: number,
): ConfigEntry[] {
  const clusterConfigs = image.brokerDefaults();
  const nodeValues = inheritedTopicConfigs(config);
  const defaultValues = inheritedTopicConfigs(defaultNodeConfig);
  // Whether the topic's flush.messages or flush.ms has an effect depends on the cluster's flush policy.
  const inheriting = (): NodeConfig => ({ ...config, logFlushPolicy: topicSettings(config, clusterConfigs).flushPolicy });
  const effective = topicConfigs.size === 0 ? [...nodeValues.values()] : describeTopicConfig(inheriting(), topicConfigs);
  return effective.map((row): ConfigEntry => {
    const { name } = row;
    // Tools that manage topics remove the topic's own settings that their files lack, which would give up the delayed jobs.
    if (name === DELAYED_JOBS_UNTIL) return entryOf(row, [{ name, value: row.value ?? null, source: configSource.default }]);
    const brokerName = brokerSettingName(name);
    const synonyms: ConfigSynonym[] = [];
    if (row.source === pb.ConfigSource.SOURCE_TOPIC) synonyms.push({ name, value: row.value ?? null, source: configSource.topic });
    const clusterValue = clusterConfigs.get(name);
    const defaultValue = defaultValues.get(name)?.value ?? null;
    // The metadata of every cluster contains the defaults, so a value that equals the default does not count as set. That does not hold
    // for retention.ms, which deletes the unfinished records of share groups once it is set to any value.
    if (clusterValue !== undefined && (clusterValue !== defaultValue || name === "retention.ms"))
      synonyms.push({ name: brokerName, value: clusterValue, source: configSource.cluster });
    const node = nodeValues.get(name);
    // The node's configuration applies only if the cluster has no value at all.
    if (clusterValue === undefined && node?.source === pb.ConfigSource.SOURCE_STATIC)
      synonyms.push({ name: brokerName, value: node.value ?? null, source: configSource.node });
    synonyms.push({ name: brokerName, value: defaultValue, source: configSource.default });
    return entryOf(row, name === "min.insync.replicas" ? synonyms.map((synonym) => resolveMajority(synonym, factor)) : synonyms);
  });
}

/**
 * Replaces min.insync.replicas=-1 by the number for which it stands, the majority of the replicas. Kafka's tools do not know -1, and
 * compare the value with the number of in-sync replicas.
 */
function resolveMajority(synonym: ConfigSynonym, factor: number): ConfigSynonym {
  return synonym.value === "-1" ? { ...synonym, value: String(majority(factor)) } : synonym;
}

function groupEntries({ config, image }: Components<"config" | "image">, group: string): ConfigEntry[] {
  const groupConfigs = image.groupConfigs(group);
  const inherited = describeGroupConfig(config, new Map());
  return describeGroupConfig(config, groupConfigs).map((row, index) => {
    const { name, value = null } = row;
    const { value: nodeValue = null, source } = inherited[index] ?? row;
    // As in Kafka, the inherited value is listed under the name of the node's setting.
    // Settings that Ottla accepts but ignores (`withoutEffect`), and errors.*, have no such node setting and keep their own name.
    const nodeName = row.withoutEffect || name.startsWith("errors.") ? name : `group.${name}`;
    const nodeSynonym = {
      name: nodeName,
      value: nodeValue,
      source: source === pb.ConfigSource.SOURCE_DEFAULT ? configSource.default : configSource.node,
    };
    return entryOf(row, groupConfigs.has(name) ? [{ name, value, source: configSource.group }, nodeSynonym] : [nodeSynonym]);
  });
}

/** The settings that are set as defaults for the whole cluster. */
function clusterEntries(components: Components<"config" | "image">): ConfigEntry[] {
  const { config, image } = components;
  const clusterConfigs = image.brokerDefaults();
  const defaultValues = inheritedTopicConfigs(defaultNodeConfig);
  const topicEntries = describeTopicConfig(config, clusterConfigs)
    .filter(({ name }) => clusterConfigs.has(name))
    .map((row) => {
      const name = brokerSettingName(row.name);
      const defaultValue = defaultValues.get(row.name)?.value ?? null;
      const synonyms = [
        { name, value: clusterConfigs.get(row.name) ?? null, source: configSource.cluster },
        { name, value: defaultValue, source: configSource.default },
      ];
      return entryOf({ ...row, name }, resolveAutomaticValues(components, synonyms));
    });
  return [...topicEntries, ...brokerEntries(new Map(), clusterConfigs).filter(({ name }) => clusterConfigs.has(name))];
}

/** The dynamic settings of a broker, which are stored in the cluster's metadata and not in the node's configuration. */
function brokerEntries(brokerConfigs: ReadonlyMap<string, string>, clusterConfigs: ReadonlyMap<string, string>): ConfigEntry[] {
  return describeBrokerConfig(new Map()).map((row) => {
    const { name, value = null } = row;
    const synonyms: ConfigSynonym[] = [{ name, value, source: configSource.default }];
    const [clusterValue, brokerValue] = [clusterConfigs.get(name), brokerConfigs.get(name)];
    if (clusterValue !== undefined) synonyms.unshift({ name, value: clusterValue, source: configSource.cluster });
    if (brokerValue !== undefined) synonyms.unshift({ name, value: brokerValue, source: configSource.broker });
    return entryOf(row, synonyms);
  });
}

/** All settings of this node: its static configuration, with the overrides from the cluster's metadata. */
function nodeEntries(components: Components<"config" | "image" | "loaded" | "nodeId">): ConfigEntry[] {
  const { loaded, image, nodeId } = components;
  const clusterConfigs = image.brokerDefaults();
  const brokerConfigs = image.brokerConfigs(nodeId);
  const fromFile = describeNodeConfig(loaded).map((row) => {
    const { name, value = null } = row;
    const ownSynonym = { name, value, source: row.source === pb.ConfigSource.SOURCE_STATIC ? configSource.node : configSource.default };
    const clusterValue = clusterConfigs.get(topicSettingName(name));
    const synonyms: ConfigSynonym[] = [ownSynonym];
    // The cluster's value takes precedence over the configuration of the node. But the metadata of every cluster contains the defaults, so
    // the cluster's value does not count as set if the node uses its default and the two are equal.
    const isSetByCluster = clusterValue !== undefined && (clusterValue !== value || ownSynonym.source !== configSource.default);
    if (isSetByCluster) synonyms.unshift({ name, value: clusterValue, source: configSource.cluster });
    const brokerValue = perBrokerLogSettings.has(name) ? brokerConfigs.get(name) : undefined;
    if (brokerValue !== undefined) synonyms.unshift({ name, value: brokerValue, source: configSource.broker });
    const readOnly = row.readOnly && !isSetByCluster && !perBrokerLogSettings.has(name);
    return entryOf({ ...row, readOnly }, resolveAutomaticValues(components, synonyms));
  });
  return [...fromFile, ...brokerEntries(brokerConfigs, clusterConfigs)];
}

/**
 * Replaces the value -1 (automatic) of default.replication.factor and min.insync.replicas by the number that the cluster would choose for a
 * new topic. Kafka's tools compute with these values.
 */
function resolveAutomaticValues(
  { config, image }: Components<"config" | "image">,
  synonyms: readonly ConfigSynonym[],
): readonly ConfigSynonym[] {
  const automatic = Math.max(1, Math.min(3, image.brokers.size));
  const factor = config.defaultReplicationFactor === -1 ? automatic : config.defaultReplicationFactor;
  return synonyms.map((synonym) => {
    if (synonym.name === "min.insync.replicas") return resolveMajority(synonym, factor);
    return synonym.name === "default.replication.factor" && synonym.value === "-1" ? { ...synonym, value: String(factor) } : synonym;
  });
}

/** The first synonym has precedence, so its value is the effective one. */
function entryOf(row: pb.DescribedConfig, synonyms: readonly ConfigSynonym[]): ConfigEntry {
  const [first] = synonyms;
  return { ...row, value: first?.value ?? undefined, source: first?.source ?? configSource.default, synonyms };
}

const defaultNodeConfig = nodeDefaults();
const inheritedCache = new WeakMap<NodeConfig, ReadonlyMap<string, pb.DescribedConfig>>();

/** The settings that a topic without settings of its own gets from a node with this configuration, by name. */
function inheritedTopicConfigs(config: NodeConfig): ReadonlyMap<string, pb.DescribedConfig> {
  return getOrCreate(inheritedCache, config, () => new Map(describeTopicConfig(config, new Map()).map((row) => [row.name, row])));
}
