import type { Attributes, Clock } from "@ottla/host";
import { foundsAlone, isOnNetwork, type LoadedConfig } from "@ottla/settings";

/** Running controllers and brokers dial a missing controller at least every 750 ms. */
const LISTENING_MS = 1_500;

/**
 * An empty node that is its only listed voter cannot tell its first start from a lost disk. The nodes of its former cluster keep calling its
 * address, so it listens for them before it founds a cluster. That is no proof, because nodes that are down do not call. So the controller
 * also rejects a second voter as long as its settings name only itself.
 */
export class FormerCluster {
  readonly #clock: Clock;
  /** How long to listen; 0 for a node whose settings have not opened it to other nodes. */
  readonly #listeningMs: number;
  readonly #foundsAlone: boolean;
  #listensSinceMs = Infinity;
  #caller: string | null = null;

  constructor({ config, entries }: LoadedConfig, clock: Clock) {
    this.#clock = clock;
    this.#foundsAlone = foundsAlone(config);
    const isSet = (name: string): boolean => entries.get(name)?.source !== "default";
    // A voter list with only a loopback address, as test rigs write it, says that this node is meant to stay alone.
    const isOpened = isOnNetwork(config.nodeListeners) || (isSet("node.listeners") && !isSet("controller.quorum.voters"));
    this.#listeningMs = isOpened && config.nodeListeners.some(({ port }) => port !== 0) ? LISTENING_MS : 0;
  }

  onListening(): void {
    this.#listensSinceMs = this.#clock.monotonicMs();
  }

  /** @param attributes the handshake of a node that has been admitted */
  onCalled({ "ottla-node-id": nodeId, "ottla-cluster-id": clusterId }: Attributes): void {
    if (clusterId) this.#caller = `node ${nodeId} of cluster ${clusterId}`;
  }

  /** Why this node must not found a cluster now; null if it may. */
  whyNotFound(): string | null {
    if (!this.#foundsAlone) return null;
    if (this.#caller !== null)
      return `this controller is empty, and ${this.#caller} has called it: it waits to receive the state of that cluster instead of founding a second one. If this node was its only voter, restore it (docs/operations/restore.md). To found a new cluster here, stop the nodes of the old one and restart this node`;
    return this.#listeningMs > 0 && this.#clock.monotonicMs() < this.#listensSinceMs + this.#listeningMs
      ? "this controller is empty: before it founds a cluster, it listens for a moment for the nodes of a former one"
      : null;
  }
}
