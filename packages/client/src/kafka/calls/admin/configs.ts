import { kafka, pb, ProtocolError } from "@ottla/protocol";
import type { KafkaAttempt } from "../../attempt.ts";
import { metadataOf } from "./lookups.ts";
import { outcomeOf } from "./outcomes.ts";

/** By Kafka's numbers, in which 3 is a default for all brokers that was set while they run. */
const sources = new Map<number, pb.ConfigSource>([
  [1, pb.ConfigSource.SOURCE_TOPIC],
  [2, pb.ConfigSource.SOURCE_BROKER],
  [3, pb.ConfigSource.SOURCE_BROKER],
  [4, pb.ConfigSource.SOURCE_STATIC],
  [5, pb.ConfigSource.SOURCE_DEFAULT],
  [8, pb.ConfigSource.SOURCE_GROUP],
]);

type Resource = Pick<pb.ConfigResource, "type" | "name">;

export async function describeConfigs(attempt: KafkaAttempt, call: pb.DescribeConfigsCall): Promise<pb.DescribeConfigsAnswer> {
  requireGroupConfigs(attempt, call.resources);
  const [first, ...others] = call.resources;
  const isAllGroups = first?.type === pb.ResourceType.RESOURCE_GROUP && first.name === "" && others.length === 0;
  const resources = isAllGroups ? await configuredGroups(attempt) : call.resources;
  const request = {
    resources: resources.map(({ type, name, keys }) => ({
      resourceType: type,
      resourceName: name,
      configurationKeys: keys.length === 0 ? null : keys,
    })),
    includeDocumentation: true,
  };
  const { results } = await attempt.request(kafka.apis.describeConfigs, request, { minVersion: 1 });
  const described = results.map((result) => ({
    type: result.resourceType,
    name: result.resourceName,
    ...outcomeOf(result),
    configs: result.configs.map(({ name, value, configSource, readOnly, isSensitive, configType, documentation }) => ({
      name,
      value: value ?? undefined,
      source: sources.get(configSource) ?? pb.ConfigSource.SOURCE_UNSPECIFIED,
      readOnly,
      sensitive: isSensitive,
      valueType: configType,
      documentation: documentation ?? "",
      withoutEffect: false,
    })),
  }));
  return { resources: inOrderOf(resources, described) };
}

async function configuredGroups(attempt: KafkaAttempt): Promise<pb.ConfigResource[]> {
  const type = pb.ResourceType.RESOURCE_GROUP;
  const { errorCode, configResources } = await attempt.request(
    kafka.apis.listConfigResources,
    { resourceTypes: [type] },
    { minVersion: 1 },
  );
  attempt.check(errorCode, "Cannot list the groups that have settings");
  return configResources.map(({ resourceName }) => ({ type, name: resourceName, keys: [] }));
}

export async function alterConfigs(
  attempt: KafkaAttempt,
  { resources, validateOnly }: pb.AlterConfigsCall,
): Promise<pb.AlterConfigsAnswer> {
  requireGroupConfigs(attempt, resources);
  // A broker checks its own settings.
  const nodeOf = ({ type, name }: Resource): number | null =>
    type === pb.ResourceType.RESOURCE_BROKER && name !== "" ? Number(name) : null;
  const results = Array.from(new Set(resources.map(nodeOf)), async (node) => {
    const request = {
      resources: resources
        .filter((resource) => nodeOf(resource) === node)
        .map(({ type, name, changes }) => ({
          resourceType: type,
          resourceName: name,
          configs: changes.map((change) => ({ name: change.name, configOperation: change.operation, value: change.value ?? null })),
        })),
      validateOnly,
    };
    if (node !== null) await requireBroker(attempt, node);
    const to = node === null ? undefined : { node };
    const { responses } = await attempt.request(kafka.apis.incrementalAlterConfigs, request, { to, lane: "admin" });
    return responses.map((one) => ({ type: one.resourceType, name: one.resourceName, ...outcomeOf(one) }));
  });
  return { resources: inOrderOf(resources, (await Promise.all(results)).flat()) };
}

/** Learns the address of a broker. */
async function requireBroker(attempt: KafkaAttempt, node: number): Promise<void> {
  if (attempt.cluster.transportOf(node) === undefined) await metadataOf(attempt);
}

/** Older brokers fail the whole request, without saying why. */
function requireGroupConfigs(attempt: KafkaAttempt, resources: readonly Resource[]): void {
  const isKafka4 = attempt.cluster.supports(kafka.apis.consumerGroupDescribe, 1);
  if (!isKafka4 && resources.some(({ type }) => type === pb.ResourceType.RESOURCE_GROUP))
    throw new ProtocolError("UNSUPPORTED_VERSION", "Cannot use describeGroupConfigs or alterGroupConfigs: they need Kafka 4.0 or later");
}

function inOrderOf<R extends Resource>(requested: readonly Resource[], results: readonly R[]): R[] {
  const order = new Map(requested.map(({ type, name }, at) => [`${type}/${name}`, at]));
  const positionOf = ({ type, name }: Resource): number => order.get(`${type}/${name}`) ?? 0;
  return results.toSorted((one, other) => positionOf(one) - positionOf(other));
}
