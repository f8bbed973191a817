import type { Address } from "@ottla/runtime";
import { isLoopback } from "@ottla/protocol";
import type { NamedListener } from "./listeners.ts";
import type { NodeConfig } from "./node-settings.ts";

const NODE_PORT = 9095;
const GRPC_PORT = 9093;
const KAFKA_PORT = 9092;

/**
 * Fills in the defaults that depend on other settings: the roles, the voters, and the listeners for other nodes and for Kafka's clients.
 */
export function withDerivedDefaults(config: NodeConfig): NodeConfig {
  const { nodeId, controllerQuorumVoters: configuredVoters } = config;
  const joinsCluster = configuredVoters.length === 0 && config.controllerQuorumBootstrapServers.length > 0;
  const ownVoterAddress = configuredVoters.find((voter) => voter.nodeId === nodeId)?.address;
  const isController = ownVoterAddress !== undefined || (configuredVoters.length === 0 && !joinsCluster);
  const processRoles = config.processRoles.length > 0 ? config.processRoles : isController ? ["controller", "broker"] : ["broker"];
  const nodeListeners = config.nodeListeners.length > 0 ? config.nodeListeners : [defaultNodeListener(config, ownVoterAddress)];
  const [firstNodeListener] = nodeListeners;
  const isOnlyVoter = configuredVoters.length === 0 && !joinsCluster && processRoles.includes("controller");
  // The port may be 0 here, because no other node dials the only voter of a cluster.
  const controllerQuorumVoters = isOnlyVoter
    ? [{ nodeId, address: { host: ownHost(firstNodeListener?.host ?? ""), port: firstNodeListener?.port ?? 0 } }]
    : configuredVoters;
  const listeners = config.listeners.length > 0 ? config.listeners : [defaultKafkaListener(config)];
  return { ...config, processRoles, listeners, nodeListeners, controllerQuorumVoters, inheritsLogin: { http: false, node: false } };
}

/** Whether these settings make a node with an empty data directory found a cluster without hearing from any other node. */
export function foundsAlone({ nodeId, controllerQuorumVoters: voters }: Pick<NodeConfig, "nodeId" | "controllerQuorumVoters">): boolean {
  return voters.length === 1 && voters[0]?.nodeId === nodeId;
}

/** @param voterAddress this node's address in controller.quorum.voters, if it is listed there */
function defaultNodeListener({ grpcListeners }: NodeConfig, voterAddress: Address | undefined): Address {
  if (voterAddress !== undefined) return { host: isLoopback(voterAddress.host) ? voterAddress.host : "0.0.0.0", port: voterAddress.port };
  return { host: "127.0.0.1", port: usesOtherPort(grpcListeners) ? 0 : NODE_PORT };
}

/**
 * The host at which programs on this machine reach a listener. Other loopback addresses, such as 127.0.0.2, are kept, because `localhost`
 * does not resolve to them.
 */
function ownHost(host: string): string {
  return isLoopback(host) && host !== "127.0.0.1" && host !== "::1" ? host : "localhost";
}

function defaultKafkaListener({ grpcListeners }: NodeConfig): NamedListener {
  return { name: "PLAINTEXT", host: "127.0.0.1", port: usesOtherPort(grpcListeners) ? 0 : KAFKA_PORT };
}

/**
 * Whether grpc.listeners has another port than the default. Then there is probably another node on this machine that uses the default
 * ports, so the other listeners default to port 0 (any free port).
 */
function usesOtherPort(grpcListeners: readonly Address[]): boolean {
  return grpcListeners[0]?.port !== GRPC_PORT;
}
