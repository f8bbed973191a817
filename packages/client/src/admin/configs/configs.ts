import { pb } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import { checkedName } from "../../topic/topic.ts";
import { countdown } from "../call-options.ts";
import { requireSuccess } from "../results.ts";
import type { ConfigChanges, ConfigEntry, ConfigResource, DescribedConfigs } from "./api.ts";
import { waitForConfigs } from "./propagation.ts";

const sources = new Map<number, ConfigEntry["source"]>([
  [pb.ConfigSource.SOURCE_TOPIC, "topic"],
  [pb.ConfigSource.SOURCE_BROKER, "broker"],
  [pb.ConfigSource.SOURCE_STATIC, "static"],
  [pb.ConfigSource.SOURCE_DEFAULT, "default"],
]);

/** The numbers of the types in Kafka's DescribeConfigs, where 4 is a short and 8 the name of a class. */
const types = new Map<number, ConfigEntry["type"]>([
  [1, "boolean"],
  [2, "string"],
  [3, "int"],
  [4, "int"],
  [5, "long"],
  [6, "double"],
  [7, "list"],
  [8, "string"],
  [9, "password"],
]);

export async function describeConfigs(
  cluster: Cluster,
  resources: readonly ConfigResource[],
  names: readonly string[],
  limits: CallLimits,
): Promise<DescribedConfigs[]> {
  const call = { resources: resources.map((resource) => ({ ...target(resource), keys: [...names] })) };
  const answer = await requestFromEachNode(cluster, resources, call, limits);
  return requireSuccess("describe", answer, label).map(({ type, name, configs }) => ({
    resource: resourceOf(type, name),
    configs: configs.map(toConfigEntry),
  }));
}

export async function alterConfigs(
  cluster: Cluster,
  changes: readonly ConfigChanges[],
  validateOnly: boolean,
  limits: CallLimits,
): Promise<void> {
  const remaining = countdown(cluster, limits);
  const resources = changes.map(({ resource, set = {}, append = {}, subtract = {} }) => ({
    ...target(resource),
    replace: false,
    changes: [
      ...Object.entries(set).map(toAlteration),
      ...Object.entries(append).map(([name, value]) => ({ name, operation: pb.AlterOperation.ALTER_APPEND, value })),
      ...Object.entries(subtract).map(([name, value]) => ({ name, operation: pb.AlterOperation.ALTER_SUBTRACT, value })),
    ],
  }));
  const answer = await cluster.call("alterConfigs", { case: "alterConfigs", value: { resources, validateOnly } }, limits);
  requireSuccess("alter the settings of", answer.resources, label);
  if (!validateOnly) await waitForConfigs(cluster, resources, remaining());
}

/**
 * Splits the call by node and sends the parts. Only a broker itself knows its settings, while any broker can describe topics and the
 * brokers' defaults.
 * @param call has one entry for each of `resources`, in the same order
 */
async function requestFromEachNode(
  cluster: Cluster,
  resources: readonly ConfigResource[],
  call: pb.DescribeConfigsCall,
  limits: CallLimits,
): Promise<pb.DescribedResource[]> {
  // The key `undefined` collects the requests that any broker can answer.
  const requestsByNode = new Map<number | undefined, pb.ConfigResource[]>();
  call.resources.forEach((request, index) => {
    const resource = resources[index];
    const node = resource !== undefined && "broker" in resource && resource.broker !== "default" ? resource.broker : undefined;
    if (!requestsByNode.has(node)) requestsByNode.set(node, []);
    requestsByNode.get(node)?.push(request);
  });
  const answers = await Promise.all(
    [...requestsByNode].map(([node, requests]) =>
      cluster.call(
        "describeConfigs",
        { case: "describeConfigs", value: { resources: requests } },
        node === undefined ? limits : { ...limits, node },
      ),
    ),
  );
  return answers.flatMap((answer) => answer.resources);
}

function target(resource: ConfigResource): { type: pb.ResourceType; name: string } {
  if ("topic" in resource) return { type: pb.ResourceType.RESOURCE_TOPIC, name: checkedName(resource.topic) };
  return { type: pb.ResourceType.RESOURCE_BROKER, name: resource.broker === "default" ? "" : String(resource.broker) };
}

function resourceOf(type: pb.ResourceType, name: string): ConfigResource {
  if (type === pb.ResourceType.RESOURCE_TOPIC) return { topic: name };
  return { broker: name === "" ? "default" : Number(name) };
}

function label({ type, name }: { type: pb.ResourceType; name: string }): string {
  if (type === pb.ResourceType.RESOURCE_TOPIC) return `topic "${name}"`;
  return name === "" ? "all brokers" : `broker ${name}`;
}

/** Builds the alteration that sets a value; null restores the default. */
export function toAlteration([name, value]: readonly [name: string, value: string | null]): pb.AlterConfig {
  const operation = value === null ? pb.AlterOperation.ALTER_DELETE : pb.AlterOperation.ALTER_SET;
  return { name, operation, value: value ?? undefined };
}

export function toConfigEntry({
  name,
  value,
  source,
  readOnly,
  sensitive,
  valueType,
  documentation,
  withoutEffect,
}: pb.DescribedConfig): ConfigEntry {
  return {
    name,
    value: value ?? null,
    source: sources.get(source) ?? "unknown",
    readOnly,
    sensitive,
    type: types.get(valueType) ?? "unknown",
    documentation,
    withoutEffect,
  };
}
