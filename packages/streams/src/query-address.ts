import { OptionError } from "@ottla/client";
import type { Address } from "@ottla/host";

const LOOPBACK = "127.0.0.1";
/** The longest client id that the cluster accepts. */
const MAX_CLIENT_ID = 200;

/** Parses the option `listen`: either host:port, or a port alone, which is bound to the loopback address.
 * @throws OptionError */
export function parseListen(listen: number | string): Address {
  // The groups are an IPv6 address in brackets, a host name or IPv4 address, and the port. The host is optional.
  const parts = /^(?:\[([0-9a-fA-F:.]+)\]:|([\w.-]+):)?(\d{1,5})$/.exec(String(listen));
  const port = Number(parts?.[3]);
  if (parts !== null && port <= 65_535) return { host: parts[1] ?? parts[2] ?? LOOPBACK, port };
  throw new OptionError(
    "listen",
    `Cannot use listen: ${JSON.stringify(listen)}: it must be a port from 0 to 65535, where 0 picks a free port, or host:port, such as "10.0.0.7:8081"`,
  );
}

/**
 * Builds the client id of a process that listens for queries. The id contains its address, which other processes learn by describing the
 * program's consumer group.
 */
export function clientIdOf(program: string, address: string): string {
  return `${program.slice(0, MAX_CLIENT_ID - address.length - 1)}@${address}`;
}

/**
 * Extracts the address from a client id made by {@link clientIdOf}; null for any other id, which belongs to a process that does not listen.
 */
export function addressFromClientId(clientId: string): string | null {
  return /@((?:[\w.-]+|\[[0-9a-fA-F:.]+\]):\d{1,5})$/.exec(clientId)?.[1] ?? null;
}
