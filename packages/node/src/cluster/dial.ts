import {
  type Address,
  type Attributes,
  type Clock,
  type DialOptions,
  type Network,
  NetworkError,
  type Session,
  sessionRejection,
  stallDeadline,
} from "@ottla/host";
import { formatAddress, services } from "@ottla/protocol";
import { NODE_FRAME_BYTES } from "../listeners/node-listeners.ts";
import type { NodeTls } from "../tls/listener-security.ts";
import { PROTOCOL_RANGE } from "./handshake.ts";
import { certificateProblem } from "./node-certificate.ts";

/** How long one step of connecting may take, such as the handshake of TCP or of TLS. */
const CONNECT_STEP_MS = 2000;
/**
 * The services that brokers offer to other nodes: replication, and client requests relayed by another broker. Controllers offer all other
 * services.
 */
const brokerServices: ReadonlySet<string> = new Set([
  services.replication,
  services.relayedProduce,
  services.relayedFetch,
  services.relayedCall,
]);

/** What {@link dialNode} needs to open connections to other nodes. */
export interface Dialler {
  readonly network: Network;
  readonly clock: Clock;
  readonly processId: string;
  /** Null without TLS. */
  readonly tls: NodeTls | null;
}

/**
 * Opens a session with another node, at its node.listeners. Each service has a connection (lane) of its own, so that the
 * heartbeats and votes of one never wait behind the records, snapshots or large responses of another.
 * @param expected id of the node that should answer; null when only the address is known
 * @param attributes sent to the peer when the session opens, like request headers
 * @param onProgress called after each step of connecting
 * @throws NetworkError that names the node and the address
 */
export async function dialNode(
  { network, clock, processId, tls }: Dialler,
  address: Address,
  expected: number | null,
  service: string,
  attributes: Attributes,
  signal: AbortSignal,
  onProgress?: () => void,
): Promise<Session> {
  const limit = stallDeadline(clock, CONNECT_STEP_MS, "Connecting", signal);
  try {
    const options: DialOptions = {
      attributes: {
        "ottla-protocol": PROTOCOL_RANGE,
        "ottla-process": processId,
        ...(expected === null ? {} : { "ottla-expected-node-id": String(expected) }),
        ...attributes,
      },
      maxFrameBytes: NODE_FRAME_BYTES,
      signal: limit.signal,
      onProgress: () => {
        limit.onProgress();
        onProgress?.();
      },
      lane: service,
      reusesBuffers: service === services.replication,
    };
    return await (tls === null ? network.dial(address, service, options) : dialWithTls(network, address, service, options, tls));
  } catch (error) {
    throw explainWrongListener(error, address, expected);
  } finally {
    limit.cancel();
  }
}

/**
 * Dials with TLS, and checks the peer's certificate. While a cluster is being switched to TLS, `tls.required` is false. Then a peer with
 * which TLS fails is dialled in plaintext, and a wrong certificate only causes a warning.
 */
async function dialWithTls(network: Network, address: Address, service: string, options: DialOptions, tls: NodeTls): Promise<Session> {
  const dial = (): Promise<Session> => network.dial(address, service, { ...options, tls: tls.dial });
  let session: Session;
  try {
    session = await dial().catch((error: unknown) => {
      // A peer that is stopping does this too. Only one that rejects the certificate does it again.
      if (error instanceof NetworkError && error.reason.tls?.code === "CLOSED_AFTER_HANDSHAKE") return dial();
      throw error;
    });
  } catch (error) {
    const { code = "", message = "" } = error instanceof NetworkError ? error.reason : {};
    if (code === "TLS_FAILED") warnOfRefusal(tls, address, message);
    if (tls.required || (code !== "NO_TLS" && code !== "TLS_FAILED")) throw error;
    return network.dial(address, service, options);
  }
  const mustBeController = !brokerServices.has(service);
  const why = certificateProblem(session.certificate, Number(session.attributes["ottla-node-id"]), mustBeController);
  if (why === null) return session;
  const text = `The peer at ${formatAddress(address)} is not the node that it claims to be: ${why}`;
  if (!tls.required) {
    warnOfRefusal(tls, address, text);
    return session;
  }
  session.close({ code: "CLUSTER_AUTHORIZATION_FAILED", message: text });
  throw sessionRejection("CLUSTER_AUTHORIZATION_FAILED", text);
}

function warnOfRefusal({ warn, required }: NodeTls, address: Address, why: string): void {
  const peer = formatAddress(address);
  const consequence = required
    ? "this node cannot reach it until that is fixed"
    : "with node.security.protocol=SSL the nodes would be unable to reach each other";
  // The first argument is the kind of the warning; each kind is rate-limited.
  warn("tls between nodes", { peer }, `${why}; ${consequence}`);
}

/**
 * Replaces the error from a server that does not speak gRPC, or has none of Ottla's services, by one that says which address to configure.
 */
function explainWrongListener(error: unknown, address: Address, expected: number | null): unknown {
  if (!(error instanceof NetworkError)) return error;
  const { code, message } = error.reason;
  if (code !== "UNIMPLEMENTED" && !message.includes("Protocol error")) return error;
  const whose = expected === null ? "a node" : `node ${expected}`;
  const text = `${formatAddress(address)} is not a listener for nodes; use the node.listeners address of ${whose}, port 9095 by default`;
  return sessionRejection("UNSUPPORTED_ENDPOINT_TYPE", text);
}
