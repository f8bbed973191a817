import { pb } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import { waitForBrokers } from "../propagation.ts";

const { RESOURCE_TOPIC, RESOURCE_GROUP, RESOURCE_BROKER } = pb.ResourceType;

/** Waits until the brokers describe the settings as they were changed. */
export function waitForConfigs(cluster: Cluster, changed: readonly pb.AlterResource[], limits: CallLimits): Promise<void> {
  return waitForBrokers(cluster, limits, async (atBroker) => {
    const known = changed.filter(({ type, name }) => type !== RESOURCE_BROKER || name === "" || name === String(atBroker.node));
    if (known.length === 0) return true;
    const value = { resources: known.map(({ type, name, changes }) => ({ type, name, keys: changes.map((change) => change.name) })) };
    const { resources } = await cluster.call("describeConfigs", { case: "describeConfigs", value }, atBroker);
    return known.every((resource, at) => {
      const described = resources[at];
      if (described === undefined || described.errorCode !== 0) return true;
      const configs = new Map(described.configs.map((config) => [config.name, config]));
      return resource.changes.every((change) => isApplied(resource, change, configs.get(change.name)));
    });
  });
}

function isApplied({ type, name }: pb.AlterResource, change: pb.AlterConfig, config: pb.DescribedConfig | undefined): boolean {
  // The defaults of all brokers are described only while they are set.
  if (config === undefined) return name !== "" || change.operation === pb.AlterOperation.ALTER_DELETE;
  const { SOURCE_TOPIC, SOURCE_GROUP, SOURCE_BROKER } = pb.ConfigSource;
  const isSet = config.source === (type === RESOURCE_TOPIC ? SOURCE_TOPIC : type === RESOURCE_GROUP ? SOURCE_GROUP : SOURCE_BROKER);
  if (change.operation === pb.AlterOperation.ALTER_DELETE) return !isSet;
  if (config.sensitive) return isSet;
  const [present, wanted] = [itemsOf(config.value), itemsOf(change.value)];
  if (change.operation === pb.AlterOperation.ALTER_SUBTRACT) return !wanted.some((item) => present.includes(item));
  if (change.operation === pb.AlterOperation.ALTER_APPEND) return wanted.every((item) => present.includes(item));
  return isSet && present.join() === wanted.join();
}

/** Kafka describes a value as it has parsed it, such as `1.0` for `1`. */
function itemsOf(value = ""): string[] {
  return value.split(",").map((item) => (Number.isNaN(Number(item)) ? item.trim().toLowerCase() : String(Number(item))));
}
