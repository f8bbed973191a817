import { requiredRights } from "@ottla/metadata";
import { pb, ProtocolError, errorFields } from "@ottla/protocol";
import { alterRootLogger, isBrokerLogger } from "./broker-loggers.ts";
import { requireCodec } from "./codec-packages.ts";
import { configEntries, configSource } from "./config-entries.ts";
import { runForAuthorized, authorizationError, clusterAuthorizationError, requireClusterRight } from "../../access/checks.ts";
import { mapInTurns } from "../../bulk.ts";
import type { Components } from "../components.ts";
import type { RequestContext } from "../context.ts";
import { relay } from "../relay.ts";

/** The number of resources described in one turn of the event loop. Each has dozens of settings. */
export const RESOURCES_PER_TURN = 100;

/** Describes the settings of topics, groups or brokers. Each resource gets its own result or error.
 * An empty group name asks for the settings that an administrator has set on any group. */
export async function describeConfigs(
  components: Components<"access" | "clock" | "config" | "image" | "loaded" | "logLevel" | "nodeId">,
  context: RequestContext,
  call: pb.DescribeConfigsCall,
): Promise<pb.DescribeConfigsAnswer> {
  const describe = ({ type, name, keys }: pb.ConfigResource): pb.DescribedResource => {
    try {
      const wanted = new Set(keys);
      const configs = configEntries(components, context, { type, name })
        .filter((each) => wanted.size === 0 || wanted.has(each.name))
        .map(({ synonyms: _, source, ...rest }) => ({ ...rest, source: sources.get(source) ?? pb.ConfigSource.SOURCE_DEFAULT }));
      return { type, name, errorCode: 0, errorMessage: "", configs };
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      return { type, name, ...errorFields(error), configs: [] };
    }
  };
  const [first, ...others] = call.resources;
  if (first?.type !== pb.ResourceType.RESOURCE_GROUP || first.name !== "" || others.length > 0)
    return { resources: await mapInTurns(components.clock, call.resources, describe, RESOURCES_PER_TURN) };
  requireClusterRight(components, context, requiredRights.listConfigResources);
  const { image } = components;
  const groups = Array.from(image.groupsWithConfigs(), (name) => ({ ...first, name, keys: [...image.groupConfigs(name).keys()] }));
  return { resources: await mapInTurns(components.clock, groups, describe, RESOURCES_PER_TURN) };
}

/**
 * Maps Kafka's config sources to those of client.proto, which has one source for both the cluster-wide dynamic settings and a node's static
 * ones.
 */
const sources: ReadonlyMap<number, pb.ConfigSource> = new Map([
  [configSource.topic, pb.ConfigSource.SOURCE_TOPIC],
  [configSource.broker, pb.ConfigSource.SOURCE_BROKER],
  [configSource.logger, pb.ConfigSource.SOURCE_BROKER],
  [configSource.cluster, pb.ConfigSource.SOURCE_STATIC],
  [configSource.node, pb.ConfigSource.SOURCE_STATIC],
  [configSource.group, pb.ConfigSource.SOURCE_GROUP],
]);

/**
 * The authorization error if the changes set a dead-letter topic to which the client may not write; otherwise null. The right is checked
 * here because the brokers later write to that topic without an authorization check.
 */
function deadLetterAuthorizationError(
  components: Components<"access" | "image">,
  context: RequestContext,
  changes: readonly pb.AlterConfig[],
): ProtocolError | null {
  for (const { name, value = "" } of changes) {
    if (name !== "errors.deadletterqueue.topic.name" || value === "") continue;
    const refusal = authorizationError(components, context, requiredRights.produce, "topic", value);
    if (refusal !== null) return refusal;
  }
  return null;
}

/** Forwards to the controllers the changes of those resources that the client may alter. Each other resource gets an authorization error.
 * The log level is not stored, so this broker changes it itself.
 * @throws ProtocolError INVALID_CONFIG if a change sets a compression.type whose codec is unavailable on this node */
export async function alterConfigs(
  components: Components<"access" | "changeReporter" | "clock" | "codecs" | "controllerLink" | "image" | "logLevel" | "nodeId">,
  context: RequestContext,
  { resources, validateOnly }: pb.AlterConfigsCall,
): Promise<pb.AlterConfigsAnswer> {
  const authorizationErrorFor = ({ type, name, changes }: pb.AlterResource): ProtocolError | null => {
    if (type === pb.ResourceType.RESOURCE_TOPIC) return authorizationError(components, context, requiredRights.alterConfigs, "topic", name);
    if (type === pb.ResourceType.RESOURCE_GROUP)
      return (
        authorizationError(components, context, requiredRights.alterGroupConfigs, "group", name) ??
        deadLetterAuthorizationError(components, context, changes)
      );
    return clusterAuthorizationError(components, context, requiredRights.alterBrokerConfigs);
  };
  const refused = ({ type, name }: pb.AlterResource, error: ProtocolError): pb.AlteredResource => {
    return { type, name, ...errorFields(error) };
  };
  const forward = async (allowed: readonly pb.AlterResource[]): Promise<pb.AlteredResource[]> => {
    for (const { name, changes } of allowed) await requireCodec(components, `alter the settings of "${name}"`, changes);
    return (await relay(components, context, "alterConfigs", { resources: [...allowed], validateOnly })).resources;
  };
  const alter = async (allowed: readonly pb.AlterResource[]): Promise<pb.AlteredResource[]> => {
    const loggers = allowed.filter(({ type }) => isBrokerLogger(type));
    if (loggers.length === 0) return forward(allowed);
    const stored = allowed.filter(({ type }) => !isBrokerLogger(type));
    // The log level must be changeable while the controllers are unreachable. It changes last, because `forward` may fail the whole call.
    const forwarded = (stored.length === 0 ? [] : await forward(stored)).values();
    const { logLevel, changeReporter, nodeId } = components;
    const before = logLevel.name;
    const altered = alterRootLogger(components, loggers, validateOnly).values();
    if (logLevel.name !== before)
      changeReporter.report(context, [
        { resourceType: "broker", resource: String(nodeId), item: "log.level", before, after: logLevel.name },
      ]);
    return allowed.flatMap(({ type }) => (isBrokerLogger(type) ? altered : forwarded).next().value ?? []);
  };
  return { resources: await runForAuthorized(resources, authorizationErrorFor, refused, alter) };
}
