import { pb, ProtocolError } from "@ottla/protocol";
import {
  checkAllBrokersConfig,
  checkBrokerConfig,
  checkTopicConfig,
  describeBrokerConfig,
  describeTopicConfig,
  initialClusterSettings,
  mergeTopicSettings,
  topicSettingName,
} from "@ottla/settings";
import type { State } from "../state/state.ts";
import { unknownBrokerError } from "../brokers/remove-broker.ts";
import type { Context } from "../commands/context.ts";
import { bindCopiesToEpochs } from "../groups/share/copied-progress.ts";
import { findTopic } from "../topics/find-topic.ts";
import { checkMirrorSettings, isMirror } from "../topics/mirrors.ts";
import { checkCleanupPolicy } from "./cleanup-policy.ts";
import { groupTarget } from "./group-target.ts";
import { checkTiering, isTieringEnabled } from "./tiering.ts";

/** The built-in defaults of the settings that must be the same on all nodes, and are therefore always stored in the cluster's metadata. */
const requiredDefaults = initialClusterSettings();

/** The resource whose settings change: a topic, a group, a broker, or the cluster-wide defaults for brokers and topics. */
export interface ConfigTarget {
  /** Builds the record that stores a setting, or that removes it if `value` is undefined. */
  record(name: string, value: string | undefined): pb.ConfigRecord;
  /** The settings that have been changed from their defaults. */
  readonly configs: ReadonlyMap<string, string>;
  /**
   * The name under which a setting is stored. A cluster-wide default is stored under the topic setting's name: log.retention.ms as
   * retention.ms.
   */
  storedName(name: string): string;
  /** @throws ProtocolError INVALID_CONFIG */
  check(name: string, value: string): void;
  /** All settings of the resource with the values that apply. */
  describe(): pb.DescribedConfig[];
  /** The value that a deleted setting gets; undefined to remove it. */
  fallback(name: string): string | undefined;
  /** The partitions that the settings apply to. */
  partitions(): Iterable<pb.PartitionRecord>;
  /** Checks the settings as they will be after the change.
   * @throws ProtocolError INVALID_CONFIG, POLICY_VIOLATION */
  checkTogether?(after: ReadonlyMap<string, string>): void;
  /** Called after the settings are written, to update records that depend on them. */
  afterWrite?(): void;
}

/**
 * Finds the resource that an AlterConfigs request names.
 * @throws ProtocolError UNKNOWN_TOPIC_OR_PARTITION, BROKER_ID_NOT_REGISTERED, INVALID_REQUEST
 */
export function findTarget(context: Context, { type, name }: pb.AlterResource): ConfigTarget {
  if (type === pb.ResourceType.RESOURCE_TOPIC) return topic(context, name);
  if (type === pb.ResourceType.RESOURCE_BROKER) return name === "" ? allBrokers(context) : oneBroker(context, name);
  if (type === pb.ResourceType.RESOURCE_GROUP) return groupTarget(context, name);
  throw new ProtocolError(
    "INVALID_REQUEST",
    `Cannot alter the settings of a resource of type ${type}: topics are ${pb.ResourceType.RESOURCE_TOPIC}, brokers ${pb.ResourceType.RESOURCE_BROKER}, groups ${pb.ResourceType.RESOURCE_GROUP}`,
  );
}

function topic(context: Context, topicName: string): ConfigTarget {
  const { entry, config } = context;
  const { id, configs, partitions } = findTopic(entry.state, topicName);
  const wasMirror = isMirror(configs);
  return {
    record: (name, value) => ({ resourceType: pb.ResourceType.RESOURCE_TOPIC, resource: id, name, value }),
    configs,
    storedName: (name) => name,
    check: checkTopicConfig,
    describe: () => describeTopicConfig(config, configs),
    fallback: () => undefined,
    partitions: () => partitions,
    checkTogether: (after) => {
      checkCleanupPolicy(entry.state, after);
      checkMirrorSettings(topicName, configs, after);
      const defaults = entry.state.brokerDefaults;
      checkTiering(context, `topic "${topicName}"`, mergeTopicSettings(defaults, configs), mergeTopicSettings(defaults, after));
    },
    afterWrite() {
      if (wasMirror && !isMirror(findTopic(entry.state, topicName).configs)) bindCopiesToEpochs(entry, id);
    },
  };
}

function allBrokers(context: Context): ConfigTarget {
  const { entry, config } = context;
  const configs = entry.state.brokerDefaults;
  return {
    record: (name, value) => ({ resourceType: pb.ResourceType.RESOURCE_BROKER, resource: "", name, value }),
    configs,
    storedName: topicSettingName,
    check: checkAllBrokersConfig,
    describe: () => [...describeTopicConfig(config, configs), ...describeBrokerConfig(configs)],
    // Deleting one of these settings resets it. If it were removed, each node would use the value in its own configuration file, and the
    // files may differ.
    fallback: (name) => requiredDefaults.get(name),
    partitions: () => partitionsOf(entry.state),
    checkTogether: (after) => {
      checkCleanupPolicy(entry.state, after);
      for (const { name, configs: own } of entry.state.topics.all())
        checkTiering(context, `topic "${name}"`, mergeTopicSettings(configs, own), mergeTopicSettings(after, own));
      // Turning it off needs a confirmation only for topics that exist.
      if (isTieringEnabled(after)) checkTiering(context, "new topics", configs, after);
    },
  };
}

function oneBroker({ entry }: Context, resource: string): ConfigTarget {
  const { brokers, brokerConfigs } = entry.state;
  const nodeId = Number(resource);
  if (String(nodeId) !== resource || brokers.get(nodeId) === undefined) throw unknownBrokerError(resource, "alter the settings of");
  const configs = brokerConfigs.of(resource);
  return {
    record: (name, value) => ({ resourceType: pb.ResourceType.RESOURCE_BROKER, resource, name, value }),
    configs,
    storedName: (name) => name,
    check: checkBrokerConfig,
    describe: () => describeBrokerConfig(configs),
    fallback: () => undefined,
    partitions: () => [],
  };
}

function* partitionsOf(state: State): Iterable<pb.PartitionRecord> {
  for (const { partitions } of state.topics.all()) yield* partitions;
}
