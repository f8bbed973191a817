import type { Address } from "@ottla/runtime";
import { formatAddress, isLoopback } from "@ottla/protocol";
import { clientListeners } from "./derived-security.ts";
import { httpApiRequiresAuthentication } from "./http-api.ts";
import { speaksTls } from "./listeners.ts";
import type { NodeConfig } from "./node-settings.ts";
import { requiresLogin } from "./per-listener.ts";

/** An address at which clients on other machines can reach records or schemas. */
interface NetworkAddress {
  /** The setting that has the address, such as `grpc.listeners`. */
  readonly setting: string;
  readonly address: Address;
  readonly isEncrypted: boolean;
  readonly requiresLogin: boolean;
}

const REGISTRY = "schema.registry.listeners";
const ALTERNATIVES = "keep it inside a network you trust, or bind 127.0.0.1";

/**
 * Warns of the listeners that are open to the network. With an authorizer, the ACLs decide what an anonymous client can do, so the broker
 * gives that warning: see {@link anonymousAccessWarnings}.
 */
export function warnOfOpenListeners(config: NodeConfig, warn: (text: string) => void): void {
  for (const each of networkAddresses(config)) {
    if (!each.requiresLogin && config.authorizerClassName === "") {
      const isReadOnly = each.setting === "http.listeners" && config.httpApiReadOnly;
      warn(openWarning(each, each.setting === REGISTRY ? "read and change schemas" : `read ${isReadOnly ? "" : "and write "}all records`));
    } else if (!each.isEncrypted) {
      const fix = `turn on TLS (docs/operations/security.md), ${ALTERNATIVES}`;
      warn(`${opens(each)} WITHOUT ENCRYPTION: the requests, with their records, passwords and tokens, can be read in transit; ${fix}`);
    }
  }
  if (config.nodeSecurityProtocol === "SSL" || config.inheritsLogin.node) return;
  for (const address of config.nodeListeners.filter(({ host }) => !isLoopback(host))) {
    const open = { setting: "node.listeners", address, isEncrypted: false, requiresLogin: false };
    warn(openWarning(open, "take part in the cluster as if it were a node of it"));
  }
}

/** A warning for each address at which clients on other machines need no login.
 * @param risk what such a client can do, to follow "whoever reaches it can" */
export function anonymousAccessWarnings(config: NodeConfig, risk: string): string[] {
  return networkAddresses(config).flatMap((each) => (each.requiresLogin ? [] : openWarning(each, risk)));
}

function networkAddresses(config: NodeConfig): NetworkAddress[] {
  // A node that is only a controller serves no clients.
  if (!config.processRoles.includes("broker")) return [];
  const http = { isEncrypted: speaksTls(config.httpSecurityProtocol), requiresLogin: httpApiRequiresAuthentication(config) };
  const all = clientListeners(config).flatMap((listener): NetworkAddress[] => {
    const { name, protocol, addresses } = listener;
    // Without the API, the HTTP listener has only health checks and metrics.
    if (name === "http")
      return config.httpApiEnable === "true" ? addresses.map((address) => ({ setting: "http.listeners", address, ...http })) : [];
    const security = { isEncrypted: speaksTls(protocol), requiresLogin: requiresLogin(config, listener) };
    return addresses.map((address) => ({ setting: name === "grpc" ? "grpc.listeners" : "listeners", address, ...security }));
  });
  const registry = config.schemaRegistryListeners.map((address) => ({ setting: REGISTRY, address, ...http }));
  return [...all, ...registry].filter(({ address }) => !isLoopback(address.host));
}

function opens({ setting, address }: NetworkAddress): string {
  return `${setting} opens ${formatAddress(address)} to the network`;
}

function openWarning(open: NetworkAddress, risk: string): string {
  const lack = open.isEncrypted ? "AUTHENTICATION" : "ENCRYPTION OR AUTHENTICATION";
  return `${opens(open)} WITHOUT ${lack}: whoever reaches it can ${risk}; require a login (docs/operations/security.md), ${ALTERNATIVES}`;
}
