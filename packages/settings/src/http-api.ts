import type { LoadedConfig } from "./load.ts";
import { speaksTls } from "./listeners.ts";
import type { NodeConfig } from "./node-settings.ts";
import { clientAuthOf } from "./per-listener.ts";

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
 * Whether clients of the HTTP API must authenticate. They must if the HTTP listener or the gRPC listener requires authentication. If only
 * the gRPC listener does, health and metrics stay open to all clients.
 */
export function httpApiRequiresAuthentication(config: NodeConfig): boolean {
  const requiresAuthentication = (listener: string, protocol: NodeConfig["grpcSecurityProtocol"]): boolean =>
    protocol.startsWith("SASL_") || (speaksTls(protocol) && clientAuthOf(config, listener) === "required");
  return requiresAuthentication("grpc", config.grpcSecurityProtocol) || requiresAuthentication("http", config.httpSecurityProtocol);
}
