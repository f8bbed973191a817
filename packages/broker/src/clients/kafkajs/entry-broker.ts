import { needsLevel16Forms, type pb } from "@ottla/protocol";
import { endpointsOf } from "../../operations/cluster/addresses.ts";
import type { Components } from "../../operations/components.ts";
import { hostOf, type RequestContext } from "../../operations/context.ts";
import { brokerFor } from "../kafka/rendezvous.ts";

type EntryComponents = Components<"config" | "controllerLink" | "image" | "nodeId">;

/**
 * Chooses the entry broker of each client, by its address and its client id. Behind a proxy two brokers may see different addresses, and
 * choose differently. So every broker serves a client that takes it for its entry broker.
 */
export class EntryBrokers {
  readonly #components: EntryComponents;
  /** The brokers that lead a partition, as of this index of the metadata. */
  #leaders = { index: -1, nodeIds: new Set<number>() };

  constructor(components: EntryComponents) {
    this.#components = components;
  }

  /** Whether this broker names entry brokers, and serves as one. */
  get isEnabled(): boolean {
    const { config, image } = this.#components;
    // A broker that runs at level 16 may be too old to serve as an entry broker.
    return config.kafkajsEntryBrokerEnable && image.brokers.size > 1 && !needsLevel16Forms(image.metadataVersion);
  }

  /** The client's entry broker; undefined if no healthy broker has an address for this client. */
  of(context: RequestContext): pb.BrokerEndpoint | undefined {
    return brokerFor(keyOf(context), this.#candidates(context));
  }

  /** The node ids of the brokers that have failed or are stopping. This broker is one of them while it is cut off from the controllers. */
  lost(): Set<number> {
    const { image, nodeId, controllerLink } = this.#components;
    const lost = new Set(controllerLink.contact.lost ? [nodeId] : []);
    for (const broker of image.brokers.values()) if (broker.fenced || broker.shuttingDown) lost.add(broker.nodeId);
    return lost;
  }

  #candidates(context: RequestContext): pb.BrokerEndpoint[] {
    const lost = this.lost();
    const healthy = this.#components.image.brokers
      .values()
      .filter(({ nodeId, demotion }) => !lost.has(nodeId) && demotion === undefined)
      .map(({ nodeId }) => nodeId);
    const endpoints = endpointsOf(this.#components, context, healthy);
    // A broker that leads nothing, such as one that has just joined, may be unreachable for clients without anybody noticing.
    const leaders = this.#currentLeaders();
    const leading = endpoints.filter((broker) => leaders.has(broker.nodeId));
    return leading.length > 0 ? leading : endpoints;
  }

  #currentLeaders(): ReadonlySet<number> {
    const { image } = this.#components;
    if (this.#leaders.index === image.index) return this.#leaders.nodeIds;
    const nodeIds = new Set<number>();
    for (const topic of image.topics()) for (const { leader } of topic.partitions) nodeIds.add(leader);
    this.#leaders = { index: image.index, nodeIds };
    return nodeIds;
  }
}

function keyOf({ peer, clientId }: RequestContext): string {
  return `${hostOf(peer)} ${clientId}`;
}
