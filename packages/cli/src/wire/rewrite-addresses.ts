import { kafka } from "@ottla/protocol";
import { isObject } from "./message-decoder.ts";

export interface Address {
  readonly host: string;
  readonly port: number;
}

/** APIs whose responses contain addresses of brokers. */
const apisWithAddresses = new Set(["Metadata", "FindCoordinator", "DescribeCluster", "Produce", "Fetch"]);

/** Re-encodes a Kafka response with every broker address replaced, so that clients keep connecting through the proxy of `ottla debug wire`.
 * @param replace returns the new address
 * @returns null if the response contains no address and can be passed on unchanged */
export async function rewriteAddresses(
  api: kafka.Api,
  version: number,
  correlationId: number,
  fields: unknown,
  replace: (address: Address) => Promise<Address>,
): Promise<Uint8Array[] | null> {
  if (!apisWithAddresses.has(api.name)) return null;
  let changed = false;
  const visit = async (value: unknown): Promise<unknown> => {
    if (Array.isArray(value)) return Promise.all(value.map(visit));
    if (!isObject(value) || value instanceof Uint8Array) return value;
    const entries = await Promise.all(Object.entries(value).map(async ([name, field]) => [name, await visit(field)] as const));
    const copy: Record<string, unknown> = Object.fromEntries(entries);
    // Any object with a host and a port is the address of a broker. An empty host or a port of -1, as in an error response, is left alone.
    const { host, port } = copy;
    if (typeof host !== "string" || host === "" || typeof port !== "number" || port <= 0) return copy;
    changed = true;
    return { ...copy, ...(await replace({ host, port })) };
  };
  const body = await visit(fields);
  return changed ? kafka.encodeResponse(api as kafka.Api<unknown, unknown>, version, correlationId, body) : null;
}
