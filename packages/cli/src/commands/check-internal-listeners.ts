import { once } from "node:events";
import { messageOf } from "@ottla/host";
import { fetchHttpPage } from "../http-page.ts";
import { type ClusterOptions, withClientUnchecked } from "../invocation.ts";
import { CHECK_SILENCE_MS, openSocket, tlsOptions, withCheckLimit } from "../open-socket.ts";
import { type AdvertisedListener, type CheckedAddress, isLoopback } from "./check-advice.ts";

/** Checks a node's NODE listener (for other nodes) or HTTP listener (for health and metrics), for `ottla cluster check --all-listeners`.
 * @param bootstrapAddress the bootstrap address through which the cluster was reached
 * @returns null for other kinds of listeners, and for an HTTP listener on the loopback address of a remote machine */
export async function checkInternalListener(
  cluster: ClusterOptions,
  nodeId: number,
  { name, address }: AdvertisedListener,
  bootstrapAddress: string,
  signal: AbortSignal,
): Promise<CheckedAddress | null> {
  if (name === "NODE") {
    const problem = await nodeListenerProblem({ ...cluster, bootstrap: [address] }, address, signal);
    const fix = `set node.advertised.listeners of node ${nodeId} to where the other nodes reach it`;
    return { address, what: `listener of node ${nodeId} for other nodes`, problem, fix: problem === null ? null : fix };
  }
  if (name !== "HTTP" || (isLoopback(address) && !isLoopback(bootstrapAddress))) return null;
  const problem = await httpProblem(address, cluster, signal);
  const fix = `check http.listeners of node ${nodeId}, and that nothing blocks the connection`;
  return { address, what: `listener of node ${nodeId} for health and metrics`, problem, fix: problem === null ? null : fix };
}

/**
 * A listener for nodes refuses clients with UNSUPPORTED_ENDPOINT_TYPE: that error shows that it works. With TLS, a completed handshake is
 * enough.
 */
async function nodeListenerProblem(cluster: ClusterOptions, address: string, signal: AbortSignal): Promise<string | null> {
  if (await finishesHandshake(address, cluster, signal)) return null;
  // Unchecked: the client is created without first checking that a node can be reached.
  return await withClientUnchecked(cluster, async (ottla) => {
    try {
      await ottla.admin().describeCluster({ silenceMs: CHECK_SILENCE_MS, signal });
      return "clients are served there: it is not a listener for nodes";
    } catch (error) {
      signal.throwIfAborted();
      return error instanceof Error && "error" in error && error.error === "UNSUPPORTED_ENDPOINT_TYPE" ? null : messageOf(error);
    }
  });
}

async function finishesHandshake(address: string, { security, timeoutMs }: ClusterOptions, signal: AbortSignal): Promise<boolean> {
  const tls = tlsOptions(security, address);
  if (tls === null) return false;
  return await withCheckLimit(timeoutMs, signal, async (limit) => {
    const socket = openSocket(address, tls, limit);
    try {
      await once(socket, "secureConnect");
      return true;
    } catch {
      return false;
    } finally {
      socket.destroy();
    }
  });
}

async function httpProblem(address: string, cluster: ClusterOptions, signal: AbortSignal): Promise<string | null> {
  try {
    const tls = (await finishesHandshake(address, cluster, signal)) ? tlsOptions(cluster.security, address) : null;
    // With exclude=replicas the node reports ready without waiting for its replicas to be in sync.
    const { status, text } = await withCheckLimit(cluster.timeoutMs, signal, (limit) =>
      fetchHttpPage(address, "/readyz?exclude=replicas", { ...limit, tls }),
    );
    return status === 200 ? null : `${status}: ${text.trim()}`;
  } catch (error) {
    signal.throwIfAborted();
    return messageOf(error instanceof Error ? (error.cause ?? error) : error);
  }
}
