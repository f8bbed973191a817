import { errorFields, pb, ProtocolError } from "@ottla/protocol";
import { type LogLevelName, logLevelNames } from "../../log-level.ts";
import type { Components } from "../components.ts";

// Kafka's resource type BROKER_LOGGER (KIP-412): its name is a broker's id, and its settings are that broker's loggers with their levels.

const BROKER_LOGGER = 8;
/** The only logger of a node. Kafka has this one, and one for each Java class. */
const ROOT = "root";
/** Kafka's number for the type of a setting whose value is a string. */
const STRING = 2;

export function isBrokerLogger(resourceType: number): boolean {
  return resourceType === BROKER_LOGGER;
}

/** @throws ProtocolError INVALID_REQUEST if `broker` is not the id of this node */
export function describeRootLogger(
  { logLevel, nodeId }: Components<"logLevel" | "nodeId">,
  broker: string,
): Omit<pb.DescribedConfig, "source"> {
  requireThisNode(nodeId, broker, "describe");
  const documentation = "The lowest level at which the node logs messages. A change lasts until the node restarts.";
  return { name: ROOT, value: logLevel.name, readOnly: false, sensitive: false, withoutEffect: false, valueType: STRING, documentation };
}

/**
 * Changes the log level of this node. The caller has checked the client's permission.
 * @param resources all resources of the type BROKER_LOGGER in one request
 * @returns the outcome for each of them
 */
export function alterRootLogger(
  { logLevel, nodeId }: Components<"logLevel" | "nodeId">,
  resources: readonly pb.AlterResource[],
  validateOnly: boolean,
): pb.AlteredResource[] {
  const isNamedTwice = resources.filter(({ name }) => name === String(nodeId)).length > 1;
  return resources.map(({ type, name, replace, changes }) => {
    try {
      requireThisNode(nodeId, name, "change");
      if (replace) throw invalidRequest("AlterConfigs cannot do that, so use IncrementalAlterConfigs");
      if (isNamedTwice) throw invalidRequest(`the request names broker ${nodeId} twice`);
      const [level, another] = changes.map(requestedLevel);
      if (another !== undefined) throw invalidRequest(`the request names the logger "${ROOT}" twice`);
      if (level !== undefined && !validateOnly) logLevel.change(level);
      return { type, name, errorCode: 0, errorMessage: "" };
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      return { type, name, ...errorFields(error) };
    }
  });
}

/** @throws ProtocolError INVALID_CONFIG for an unknown logger or level, and INVALID_REQUEST for any operation but SET, as in Kafka */
function requestedLevel({ name, operation, value }: pb.AlterConfig): LogLevelName {
  if (name !== ROOT) throw new ProtocolError("INVALID_CONFIG", `There is no logger "${name}": a node has only the logger "${ROOT}"`);
  const choices = logLevelNames.join(", ");
  if (operation !== pb.AlterOperation.ALTER_SET || value === undefined)
    throw invalidRequest(`"${ROOT}" can only be set, to one of ${choices}`);
  const level = logLevelNames.find((each) => each === value);
  if (level === undefined)
    throw new ProtocolError("INVALID_CONFIG", `Cannot set the log level to "${value}": it must be one of ${choices}`);
  return level;
}

function requireThisNode(nodeId: number, broker: string, action: string): void {
  if (broker === String(nodeId)) return;
  const fix = broker === "" ? "name one broker by its id" : "send the request to that node";
  throw new ProtocolError("INVALID_REQUEST", `Node ${nodeId} cannot ${action} the log level of node "${broker}": ${fix}`);
}

function invalidRequest(why: string): ProtocolError {
  return new ProtocolError("INVALID_REQUEST", `Cannot change the log level: ${why}`);
}
