import { type Address, deadline, type Host, type Logger, messageOf } from "@ottla/host";
import type { ClusterImage } from "@ottla/metadata";
import { formatAddress } from "@ottla/protocol";
import type { NodeConfig } from "@ottla/settings";

export interface ReachabilityOptions {
  readonly host: Host;
  readonly config: Pick<NodeConfig, "brokerSessionTimeoutMs">;
  readonly logger: Logger;
  readonly nodeId: number;
  readonly image: ClusterImage;
}

/**
 * Logs a warning for each unfenced broker that cannot be reached at its registered address, so that a misconfiguration shows at startup and
 * not at the first failover.
 */
export async function checkReachability({ host, config, logger, nodeId, image }: ReachabilityOptions, signal: AbortSignal): Promise<void> {
  const peers = [...image.brokers.values()].filter((broker) => broker.nodeId !== nodeId && !broker.fenced);
  await Promise.all(
    peers.map(async (peer) => {
      // "NODE" is the listener at which a broker accepts connections from other nodes.
      const address = peer.endpoints.find(({ listener }) => listener === "NODE");
      if (!address || signal.aborted) return;
      const why = await connectionError(host, address, config.brokerSessionTimeoutMs, signal);
      if (why === null || signal.aborted || image.brokers.get(peer.nodeId)?.fenced !== false) return;
      const at = formatAddress(address);
      logger.warn(
        { peer: peer.nodeId, address: at },
        `Node ${peer.nodeId} does not answer at ${at}, the address that it advertises to other nodes: ${why}; set node.advertised.listeners of node ${peer.nodeId}, or allow connections to that address from node ${nodeId}`,
      );
    }),
  );
}

/** Probes an address, and returns the error message; null if it is reachable.
 * @param withinMs the timeout; it is as long as the session timeout, because connecting may be slow, or may try a dead address first */
async function connectionError(host: Host, address: Address, withinMs: number, signal: AbortSignal): Promise<string | null> {
  const limit = deadline(host.clock, withinMs, "Connecting", signal);
  try {
    await host.network.probe(address, limit.signal);
    return null;
  } catch (error) {
    return messageOf(error);
  } finally {
    limit.cancel();
  }
}
