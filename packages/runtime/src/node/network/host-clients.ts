import { Resolver } from "node:dns/promises";
import { readFile } from "node:fs/promises";
import { BlockList, isIPv4 } from "node:net";
import { isInContainer } from "../container.ts";

/**
 * Whether a connection from this address comes from the host of this container, which reaches the container only through published ports.
 */
export type IsHostClient = (remoteHost: string) => boolean;

/** The container engine answers within milliseconds, but a process that is starting may take seconds to read the answer. */
const LOOKUP_MS = 5000;

/**
 * Finds out which clients are on the host of this container. That matters on macOS and Windows, where containers run in a virtual machine
 * and the host cannot reach their addresses. The engine's DNS server there resolves host.docker.internal. On Linux that name can only be in
 * /etc/hosts (`--add-host`), which is not read here, so on Linux the result is false for every client.
 */
export async function findHostClients(signal: AbortSignal): Promise<IsHostClient> {
  if (!isInContainer()) return () => false;
  const resolver = new Resolver({ timeout: LOOKUP_MS, tries: 1 });
  const cancel = (): void => resolver.cancel();
  signal.addEventListener("abort", cancel, { once: true });
  try {
    return hostClients(await readFile("/proc/net/route", "utf8"), await resolver.resolve4("host.docker.internal"));
  } catch {
    return () => false;
  } finally {
    signal.removeEventListener("abort", cancel);
  }
}

/** Connections through published ports come from the container's gateway or from the engine's network, in which the host has an address.
 * @param routes the content of /proc/net/route
 * @param hosts the addresses of host.docker.internal */
export function hostClients(routes: string, hosts: readonly string[]): IsHostClient {
  const forwarders = new BlockList();
  for (const host of hosts) forwarders.addSubnet(host, 24);
  // The default route has the destination 00000000. Addresses are in hexadecimal, with the lowest byte first.
  for (const [, destination, gateway = ""] of routes.split("\n").map((line) => line.split("\t")))
    if (destination === "00000000" && gateway !== "00000000") forwarders.addAddress(Buffer.from(gateway, "hex").reverse().join("."));
  return (remoteHost) => isIPv4(remoteHost) && forwarders.check(remoteHost);
}
