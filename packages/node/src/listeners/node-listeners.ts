import { strict as assert } from "node:assert";
import {
  type Address,
  type Attributes,
  type Listener,
  type ListenTls,
  type Network,
  NetworkError,
  type Service,
  type Session,
  sessionRejection,
} from "@ottla/host";
import { formatAddress, isLoopback, type pb, services } from "@ottla/protocol";
import type { NodeConfig } from "@ottla/settings";
import type { FormerCluster } from "../cluster/former-cluster.ts";
import { checkHandshake } from "../cluster/handshake.ts";
import { checkNodeCertificate } from "../cluster/node-certificate.ts";
import { reachableAddress } from "./addresses.ts";
import { LateServices, rejectMisdirected } from "./late-services.ts";
import { openListeners } from "./open-listeners.ts";

/** Size limit of a message between nodes. Entries of the controllers' log and their answers are far smaller. */
export const NODE_FRAME_BYTES = 64 << 20;
/** Limit on open sessions. Each other node needs only a few. */
const SESSIONS_MAX = 4096;

export interface NodeListenersOptions {
  readonly config: NodeConfig;
  readonly network: Network;
  readonly processId: string;
  readonly formerCluster: Pick<FormerCluster, "onListening" | "onCalled">;
  clusterId(): string | null;
  /** The addresses for clients, for the error message to clients that dial this listener by mistake. */
  clientAddresses(): readonly string[];
  /** Called when a node of another cluster mistakes this node for a member of that cluster.
   * @param text what is wrong, and what to correct */
  onOtherCluster(peer: string, text: string): void;
  /** Called when a peer is rejected because nobody has chosen how nodes authenticate. */
  onUnsecuredPeer(peer: string, text: string): void;
  /** Called with an unexpected error of one call. */
  onFailed(error: unknown): void;
}

/** The listeners for other nodes (node.listeners). Every session must pass the handshake before a service gets it. */
export class NodeListeners {
  readonly #options: NodeListenersOptions;
  /** Placeholders for the services, because the listeners open before the broker and the controller exist; see {@link serve}. */
  readonly #services = new LateServices([
    services.session,
    services.metadata,
    services.raft,
    services.replication,
    services.relayedProduce,
    services.relayedFetch,
    services.relayedCall,
  ]);
  #listeners: Listener[] = [];
  /** The cluster that was last reported to `onOtherCluster`. Its nodes keep redialling, and are not reported each time. */
  #otherCluster: string | null = null;

  constructor(options: NodeListenersOptions) {
    this.#options = options;
  }

  /** @param tls omit for plaintext connections
   * @throws Error naming the address and the setting: the address is in use, or is not local */
  async open(tls?: ListenTls): Promise<void> {
    const { config, network, clientAddresses, onFailed } = this.#options;
    const guarded = this.#services.services.map((service): Service => ({
      name: service.name,
      accept: (session) => this.#accept(service, session),
    }));
    const misdirected = rejectMisdirected([services.produce, services.fetch, services.call], () => {
      const listeners = clientAddresses();
      const hint =
        listeners.length === 0
          ? "it has no listener for clients, because it is not a broker"
          : `its listener for clients (grpc.listeners) is ${listeners.join(", ")}`;
      return `This is the listener of node ${config.nodeId} for other nodes (node.listeners); ${hint}`;
    });
    this.#listeners = await openListeners(network, "node.listeners", config.nodeListeners, [...guarded, ...misdirected], {
      maxFrameBytes: NODE_FRAME_BYTES,
      maxSessions: SESSIONS_MAX,
      onFailed,
      ...(tls === undefined ? {} : { tls }),
    });
    this.#options.formerCluster.onListening();
  }

  /** Provides the real services. Until then, sessions for them are refused. */
  serve(real: readonly Service[]): void {
    this.#services.serve(real);
  }

  /**
   * The address under which other nodes reach this one: the advertised address, else its entry in controller.quorum.voters, else its
   * listener.
   */
  get address(): Address {
    const { config, network } = this.#options;
    const { nodeId, nodeAdvertisedListeners, controllerQuorumVoters, nodeListeners } = config;
    const { hostName } = network;
    const [configured] = nodeListeners;
    const voterAddress = controllerQuorumVoters.find((voter) => voter.nodeId === nodeId && voter.address.port !== 0)?.address;
    const [advertised] = nodeAdvertisedListeners;
    if (advertised) return advertised;
    // The voter list of a single-node cluster says localhost even if the node listens elsewhere. So use a loopback entry only if the
    // listener is on loopback.
    if (voterAddress && (!isLoopback(voterAddress.host) || (configured && isLoopback(configured.host)))) return voterAddress;
    // `reachableAddress` replaces a wildcard host with the machine's name. Port 0 means any free port, which only the open listener knows.
    if (configured && configured.port !== 0) return reachableAddress(configured, hostName);
    const first = this.#listeners[0];
    assert(first, "the node listeners must be open before their address is asked for");
    return reachableAddress(first.address, hostName);
  }

  /** The address, for messages. */
  get name(): string {
    return formatAddress(this.address);
  }

  endpoint(): pb.Endpoint {
    return { listener: "NODE", ...this.address };
  }

  async close(graceMs: number): Promise<void> {
    await Promise.all(this.#listeners.splice(0).map((listener) => listener.close(graceMs)));
  }

  #accept(service: Service, session: Session): ReturnType<Service["accept"]> {
    const { config, onUnsecuredPeer } = this.#options;
    if (config.inheritsLogin.node) {
      const text = `Node ${config.nodeId} requires a login of its clients, so it admits no other nodes until you set node.security.protocol on it: to SSL (docs/operations/security.md), or to PLAINTEXT if only the nodes can reach node.listeners`;
      onUnsecuredPeer(session.peer, text);
      throw sessionRejection("CLUSTER_AUTHORIZATION_FAILED", text);
    }
    if (config.nodeSecurityProtocol === "SSL")
      checkNodeCertificate(session.certificate, Number(session.attributes["ottla-node-id"]), service.name);
    // The peer is answered with the attributes of the handshake and those of the service.
    const answer = this.#checkHandshake(session);
    this.#options.formerCluster.onCalled(session.attributes);
    const accepted = service.accept(session);
    return accepted instanceof Promise ? accepted.then((later) => ({ ...answer, ...later })) : { ...answer, ...accepted };
  }

  #checkHandshake({ attributes, peer }: Session): Attributes {
    const { config, clusterId, processId, onOtherCluster } = this.#options;
    try {
      return checkHandshake(attributes, { nodeId: config.nodeId, clusterId: clusterId(), address: this.name, processId });
    } catch (error) {
      // Report a peer that has the right node id for this address but another cluster id. This node may have lost its data and founded a
      // new cluster.
      const peerExpectsThisNodeId = attributes["ottla-expected-node-id"] === String(config.nodeId);
      const cluster = attributes["ottla-cluster-id"] ?? null;
      if (
        peerExpectsThisNodeId &&
        cluster !== this.#otherCluster &&
        error instanceof NetworkError &&
        error.reason.code === "INCONSISTENT_CLUSTER_ID"
      ) {
        this.#otherCluster = cluster;
        onOtherCluster(peer, error.message);
      }
      throw error;
    }
  }
}
