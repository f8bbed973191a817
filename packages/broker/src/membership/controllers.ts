import type { Address, Attributes, Session } from "@ottla/host";
import type { ClusterImage } from "@ottla/metadata";
import { formatAddress } from "@ottla/protocol";
import type { NodeConfig } from "@ottla/settings";

/** A controller that may be reachable, and how to dial it. */
export interface DialTarget {
  /** Unique among the candidates. */
  readonly name: string;
  /** Null when only the address is known. */
  readonly nodeId: number | null;
  /** Opens a session (a gRPC stream) with the controller.
   * @param service the name of the streaming gRPC method
   * @param attributes key-value pairs that are sent before the first frame, such as who is dialling
   * @param onProgress called after each step of connecting */
  dial(service: string, attributes: Attributes, signal: AbortSignal, onProgress?: () => void): Promise<Session>;
}

export interface ControllerDirectoryOptions {
  readonly nodeId: number;
  readonly config: Pick<NodeConfig, "controllerQuorumVoters" | "controllerQuorumBootstrapServers">;
  readonly image: ClusterImage;
  /** Opens a session with the controller in this process; null if the process has no controller. */
  readonly ownController: ((service: string, attributes: Attributes) => Promise<Session>) | null;
  dialNode(
    address: Address,
    nodeId: number | null,
    service: string,
    attributes: Attributes,
    signal: AbortSignal,
    onProgress?: () => void,
  ): Promise<Session>;
}

/** Lists where controllers may be found: in this process, at the addresses in the metadata, and at the addresses in the configuration. */
export class ControllerDirectory {
  readonly #options: ControllerDirectoryOptions;

  constructor(options: ControllerDirectoryOptions) {
    this.#options = options;
  }

  /**
   * All candidates, the controller of this process first. The others are rotated by node id, so that not all nodes try the same one first.
   */
  candidates(): DialTarget[] {
    const { nodeId, ownController } = this.#options;
    const others = this.#remoteCandidates();
    const first = others.length === 0 ? 0 : nodeId % others.length;
    const rotated = [...others.slice(first), ...others.slice(0, first)];
    if (ownController === null) return rotated;
    return [{ name: `node ${nodeId}`, nodeId, dial: (service, attributes) => ownController(service, attributes) }, ...rotated];
  }

  /** The address of a controller, for messages. */
  addressOf(nodeId: number): string {
    const { image, config } = this.#options;
    const address =
      image.voters.find((voter) => voter.nodeId === nodeId) ??
      config.controllerQuorumVoters.find((voter) => voter.nodeId === nodeId)?.address;
    return address === undefined ? "an unknown address" : formatAddress(address);
  }

  #remoteCandidates(): DialTarget[] {
    const { image, config, dialNode, nodeId: self } = this.#options;
    const found = new Map<string, DialTarget>();
    const addresses = new Set<string>();
    const add = (nodeId: number | null, address: Address | undefined): void => {
      if (address === undefined || nodeId === self) return;
      const text = formatAddress(address);
      // An address that is listed with its node id is not listed again without it.
      if (nodeId === null && addresses.has(text)) return;
      addresses.add(text);
      const name = nodeId === null ? text : `node ${nodeId} at ${text}`;
      found.set(name, {
        name,
        nodeId,
        dial: (...how) => dialNode(address, nodeId, ...how),
      });
    };
    for (const { nodeId, host, port } of image.voters) {
      // If the node's address has changed since it became a voter, the new one is in its registration as a broker. NODE is the node-to-node
      // listener.
      add(
        nodeId,
        image.brokers.get(nodeId)?.endpoints.find(({ listener }) => listener === "NODE"),
      );
      add(nodeId, { host, port });
    }
    for (const { nodeId, address } of config.controllerQuorumVoters) add(nodeId, address);
    for (const address of config.controllerQuorumBootstrapServers) add(null, address);
    return [...found.values()];
  }
}
