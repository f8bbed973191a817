import type { Address, Attributes, Clock, Logger, Session } from "@ottla/host";
import type { ClusterImage } from "@ottla/metadata";
import { services } from "@ottla/protocol";
import type { Follower } from "../../partition/follower/follower.ts";
import { LeaderLink } from "./leader-link.ts";

/** The name of the listener at which a broker accepts connections from other nodes. */
const LISTENER = "NODE";

export interface LeaderLinksOptions {
  readonly nodeId: number;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly image: ClusterImage;
  /** The attributes with which this broker identifies itself to other nodes. */
  attributes(): Attributes;
  dialNode(address: Address, nodeId: number, service: string, attributes: Attributes, signal: AbortSignal): Promise<Session>;
}

/** The sessions that this broker has opened to the leaders of the partitions that it follows, one for each leader. */
export class LeaderLinks {
  readonly #options: LeaderLinksOptions;
  readonly #links = new Map<number, LeaderLink>();
  readonly #closingLinks = new Set<Promise<void>>();
  #connectsToAll = false;
  #closed = false;

  constructor(options: LeaderLinksOptions) {
    this.#options = options;
  }

  /** Starts to replicate a partition. */
  follow(follower: Follower): void {
    if (this.#closed) return;
    let link = this.#links.get(follower.leader);
    if (link === undefined) this.#links.set(follower.leader, (link = this.#open(follower.leader)));
    link.add(follower);
  }

  stopFollowing(follower: Follower): void {
    this.#links.get(follower.leader)?.remove(follower);
  }

  whyUnreachable({ leader }: Follower): string | null {
    return this.#links.get(leader)?.failure ?? null;
  }

  /** The brokers to which the last attempt to connect has failed. */
  unreachedBrokers(): number[] {
    return [...this.#links].flatMap(([nodeId, link]) => (link.isUnreached ? nodeId : []));
  }

  /** While this is wanted, every live broker gets a session, even if it leads nothing here. That shows whether it can be reached. */
  connectToAll(isWanted: boolean): void {
    this.#connectsToAll = isWanted;
    this.onImageChanged(new Set());
  }

  /** Queues a report to the leader of how far the follower has stored the log. */
  reportProgress(follower: Follower): void {
    this.#links.get(follower.leader)?.reportProgress(follower);
  }

  /** Queues the follower's request that the leader start sending its partition. */
  sendAttachRequest(follower: Follower): void {
    this.#links.get(follower.leader)?.sendAttachRequest(follower);
  }

  /**
   * Call this after each change of the metadata image. Closes the sessions that are no longer needed, and reconnects at once to leaders
   * whose registration has changed.
   * @param brokers the ids of the brokers whose registration has changed
   */
  onImageChanged(brokers: ReadonlySet<number>): void {
    const { image, nodeId: ownId } = this.#options;
    const isProbed = (nodeId: number): boolean =>
      this.#connectsToAll && !this.#closed && nodeId !== ownId && image.brokers.get(nodeId)?.fenced === false;
    for (const [leader, link] of this.#links) {
      if (link.isEmpty && !isProbed(leader)) {
        this.#links.delete(leader);
        const ended = link.close().finally(() => this.#closingLinks.delete(ended));
        this.#closingLinks.add(ended);
      } else if (brokers.has(leader)) link.redialNow();
    }
    for (const nodeId of image.brokers.keys())
      if (isProbed(nodeId) && !this.#links.has(nodeId)) this.#links.set(nodeId, this.#open(nodeId));
  }

  async close(): Promise<void> {
    this.#closed = true;
    await Promise.all([...[...this.#links.values()].map((link) => link.close()), ...this.#closingLinks]);
    this.#links.clear();
  }

  #open(leader: number): LeaderLink {
    const { nodeId, clock, logger, image, attributes, dialNode } = this.#options;
    return new LeaderLink({
      leader,
      clock,
      logger,
      brokerEpoch: () => image.brokers.get(nodeId)?.brokerEpoch ?? 0,
      dial: (signal) => {
        const endpoint = image.brokers.get(leader)?.endpoints.find(({ listener }) => listener === LISTENER);
        if (endpoint === undefined)
          return Promise.reject(new Error(`Broker ${leader} has registered no address for other nodes (node.listeners)`));
        return dialNode({ host: endpoint.host, port: endpoint.port }, leader, services.replication, attributes(), signal);
      },
    });
  }
}
