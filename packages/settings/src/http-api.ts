import type { LoadedConfig } from "./load.ts";
import type { NodeConfig } from "./node-settings.ts";
import { requiresLogin } from "./per-listener.ts";

/**
 * Resolves `http.api.enable`, including `auto`. The HTTP API is open to programs on this machine ("local"), to everybody ("true"), or to
 * nobody ("false").
 */
export function httpApiScope({ config, entries }: LoadedConfig): "local" | "true" | "false" {
  const { httpApiEnable: given } = config;
  if (given !== "auto") return given;
  return entries.get("http.listeners")?.source === "default" ? "local" : "false";
}

/**
 * Whether clients of the HTTP API and of the registry must authenticate. They must if the HTTP listener or the gRPC listener requires it,
 * or if a Kafka listener does and http.security.protocol is not set. Health and metrics follow only the HTTP listener's own protocol.
 */
export function httpApiRequiresAuthentication(config: NodeConfig): boolean {
  return (
    config.inheritsLogin.http ||
    requiresLogin(config, { name: "grpc", protocol: config.grpcSecurityProtocol }) ||
    requiresLogin(config, { name: "http", protocol: config.httpSecurityProtocol })
  );
}
