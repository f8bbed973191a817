import type { Address } from "@ottla/host";
import type { pb } from "@ottla/protocol";
import type { Components } from "../components.ts";
import type { RequestContext } from "../context.ts";

/**
 * The address at which this client can reach a broker. For another broker that is its registered address. For this broker it is the address
 * that the client dialled, which works even through a mapped port, unless advertised addresses are configured. A Kafka client gets the
 * addresses of the listener that has the same name as the one to which it is connected.
 *
 * Brokers behind a port mapping advertise several gRPC addresses, in the same order on each broker. The address that the client dialled is
 * looked up in this broker's list, and the client gets the address with the same index in each broker's list, or else the first.
 * @returns null for a broker without such a listener
 */
export function addressOf(
  { nodeId, config, image }: Components<"config" | "image" | "nodeId">,
  { listener, dialled }: RequestContext,
  broker: pb.BrokerRecord,
): Address | null {
  const hasAdvertisedAddress =
    listener === "GRPC" ? config.grpcAdvertisedListeners.length > 0 : config.advertisedListeners.some(({ name }) => name === listener);
  if (broker.nodeId === nodeId && dialled !== null && !hasAdvertisedAddress) return { host: dialled.host, port: dialled.port };
  const all = addressesOf(broker, listener);
  if (listener !== "GRPC") return all[0] ?? null;
  const position =
    dialled === null ? -1 : addressesOf(image.brokers.get(nodeId), listener).findIndex((address) => isSameListener(address, dialled));
  return all[position] ?? all[0] ?? null;
}

/** The addresses of these brokers for this client, without those that are fenced or have no such listener. */
export function endpointsOf(
  components: Components<"config" | "image" | "nodeId">,
  context: RequestContext,
  nodeIds: Iterable<number>,
): pb.BrokerEndpoint[] {
  return [...new Set(nodeIds)].flatMap((nodeId) => {
    const broker = components.image.brokers.get(nodeId);
    if (broker === undefined || broker.fenced) return [];
    const address = addressOf(components, context, broker);
    return address === null ? [] : [{ nodeId, ...address, rack: broker.rack }];
  });
}

/**
 * The broker that is reported to Kafka's clients as the controller. It must be one of `brokers`, because Kafka's tools send their admin
 * requests to it. Any broker will do, because brokers relay those requests to the controllers. But this broker does not name itself while
 * it has lost contact with the controllers.
 */
export function controllerAmong(
  brokers: readonly { readonly nodeId: number }[],
  { image, nodeId, controllerLink }: Components<"controllerLink" | "image" | "nodeId">,
): number {
  const connected = controllerLink.contact.lost ? brokers.filter((broker) => broker.nodeId !== nodeId) : brokers;
  const listed = (id: number): boolean => connected.some((broker) => broker.nodeId === id);
  if (listed(image.controllerId)) return image.controllerId;
  return listed(nodeId) ? nodeId : (connected[0]?.nodeId ?? -1);
}

function addressesOf(broker: pb.BrokerRecord | undefined, name: string): Address[] {
  return (broker?.endpoints ?? []).filter(({ listener }) => listener === name).map(({ host, port }) => ({ host, port }));
}

const loopback = new Set(["localhost", "127.0.0.1", "::1"]);

function isSameListener(a: Address, b: Address): boolean {
  return a.port === b.port && (a.host === b.host || (loopback.has(a.host) && loopback.has(b.host)));
}
