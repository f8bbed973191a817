import type { Ottla } from "@ottla/client";
import { initialUsers, type NodeConfig, speaksTls } from "@ottla/settings";

/** A client with which a command reaches the nodes that it has started, as their first initial user if they demand one. */
export async function ownClient(config: NodeConfig, bootstrap: readonly string[], clientId: string): Promise<Ottla> {
  const { Ottla } = await import("@ottla/client");
  const [user] = config.grpcSecurityProtocol.startsWith("SASL") ? initialUsers(config.saslInitialUsers) : [];
  const tls = speaksTls(config.grpcSecurityProtocol) ? { tls: true } : {};
  return new Ottla({ bootstrap, protocol: "grpc", clientId, logger: false, ...user, ...tls });
}
