import { pb, ProtocolError } from "@ottla/protocol";
import type { Components } from "../components.ts";
import type { RequestContext } from "../context.ts";
import { isBrokerLogger } from "./broker-loggers.ts";

type Resource = Pick<pb.ConfigResource, "type" | "name">;

/** A type of resources that have settings in Kafka but not here. */
const CLIENT_METRICS: number = 16;

/** Lists the topics, the brokers and their loggers, and the groups whose settings an administrator has changed.
 * @param types Kafka's numbers of the resource types to list
 * @throws ProtocolError UNSUPPORTED_VERSION */
export function configResources({ image }: Components<"image">, _: RequestContext, types: readonly number[]): Resource[] {
  return [...new Set(types)].flatMap((type): Resource[] => {
    if (type === pb.ResourceType.RESOURCE_TOPIC) return Array.from(image.topics(), ({ name }) => ({ type, name }));
    if (type === pb.ResourceType.RESOURCE_BROKER || isBrokerLogger(type))
      return Array.from(image.brokers.keys(), (id) => ({ type, name: String(id) }));
    if (type === pb.ResourceType.RESOURCE_GROUP) return Array.from(image.groupsWithConfigs(), (name) => ({ type, name }));
    if (type === CLIENT_METRICS) return [];
    throw new ProtocolError(
      "UNSUPPORTED_VERSION",
      `Cannot list resources of type ${type}: the supported types are 2 (topic), 4 (broker), 8 (broker logger) and 32 (group)`,
    );
  });
}
