import { OptionError } from "@ottla/client";
import type { Address } from "@ottla/host";
import { formatAddress, isLoopback } from "@ottla/protocol";

const LOOPBACK = "127.0.0.1";
/** The longest client id that the cluster accepts. */
const MAX_CLIENT_ID = 200;

export interface ListenSettings extends Address {
  /** What requests must prove. Without a secret only local programs may read, and with `false` everybody who can connect. */
  readonly secret?: string | false | undefined;
}

/** Parses the options `listen` and `listenSecret`.
 * @throws OptionError, also for an address that other machines could read without a secret */
export function listenSettings(listen: number | string, secret: string | false | undefined): ListenSettings {
  const address = parseListen(listen);
  if (secret === undefined && !isLoopback(address.host))
    throw new OptionError(
      "listenSecret",
      `Cannot listen on ${formatAddress(address)} without the option listenSecret: anyone who can connect could read the program's tables. Give all processes the same random secret, or set listenSecret: false if only trusted clients can reach the port`,
    );
  if (secret !== undefined && secret !== false && !(typeof secret === "string" && /^[!-~]{16,}$/.test(secret)))
    throw new OptionError(
      "listenSecret",
      "Cannot use listenSecret: it must be false, or a text of at least 16 ASCII characters without spaces, such as the output of openssl rand -hex 16",
    );
  return { ...address, secret };
}

/** Parses the option `listen`: either host:port, or a port alone, which is bound to the loopback address.
 * @throws OptionError */
function parseListen(listen: number | string): Address {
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
