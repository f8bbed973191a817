import { type Attributes, type Clock, type Logger, type Service, type Session, sessionRejection } from "@ottla/host";
import type { ClusterImage } from "@ottla/metadata";
import { services, type Uuid, uuidFromBytes } from "@ottla/protocol";
import type { Partition } from "../../partition/partition.ts";
import { FollowerSession } from "./follower-session.ts";
import { ThrottledRates } from "./throttled-rates.ts";

export interface FollowerSessionsOptions {
  readonly nodeId: number;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly image: ClusterImage;
  /** Looks up a partition of which this broker has a replica. */
  find(topicId: Uuid, index: number): Partition | undefined;
}

/** The leader's side of replication: the sessions that followers have opened to this broker, one for each node. */
export class FollowerSessions {
  /** The network service that followers dial. The node's listener passes each new replication session to its `accept`. */
  readonly service: Service;
  readonly #options: FollowerSessionsOptions;
  /** The replication throttles, which all sessions share. */
  readonly #rates: ThrottledRates;
  readonly #sessions = new Map<number, { readonly incarnation: string; readonly followerSession: FollowerSession }>();
  #closed = false;

  constructor(options: FollowerSessionsOptions) {
    this.#options = options;
    this.#rates = new ThrottledRates(options);
    this.service = { name: services.replication, accept: (session) => this.#accept(session) };
  }

  /** Call this when the metadata image or the partitions have changed. Retries the requests that arrived early, before this broker had the
   * metadata for them, and closes the sessions of processes that are no longer registered. */
  onImageChanged(): void {
    for (const [nodeId, { incarnation, followerSession }] of this.#sessions) {
      if (this.#incarnationOf(nodeId) === incarnation) followerSession.retryEarlyAttaches();
      else this.#end(nodeId);
    }
  }

  /** Retries the early requests for one partition only: a broker that opens thousands of logs becomes their leader one by one. */
  onLeading(topicId: Uuid, index: number): void {
    for (const { followerSession } of this.#sessions.values()) followerSession.retryEarlyAttach(topicId, index);
  }

  close(): void {
    this.#closed = true;
    for (const nodeId of [...this.#sessions.keys()]) this.#end(nodeId);
  }

  /**
   * Accepts a session and closes the older one of the same node. Only the registered incarnation (the id of a broker's process) may open a
   * session: the connection of an earlier process of that node may arrive late, after that process has ended.
   */
  #accept(session: Session): Attributes {
    const nodeId = Number(session.attributes["ottla-node-id"]);
    const incarnation = session.attributes["ottla-incarnation"] ?? "";
    if (this.#closed) throw sessionRejection("UNAVAILABLE", "This broker is shutting down");
    if (!Number.isSafeInteger(nodeId) || incarnation === "" || this.#incarnationOf(nodeId) !== incarnation)
      throw sessionRejection(
        "STALE_BROKER_EPOCH",
        `Incarnation "${incarnation}" of broker ${nodeId} is not the one that is registered, or not known here yet`,
      );
    this.#end(nodeId);
    const { clock, logger, image, find } = this.#options;
    const followerSession = new FollowerSession({
      session,
      nodeId,
      clock,
      logger,
      rates: this.#rates,
      find,
      brokerEpoch: () => image.brokers.get(nodeId)?.brokerEpoch ?? null,
      metadataVersion: () => image.metadataVersion,
    });
    this.#sessions.set(nodeId, { incarnation, followerSession });
    void followerSession.run().finally(() => {
      if (this.#sessions.get(nodeId)?.followerSession === followerSession) this.#sessions.delete(nodeId);
    });
    return {};
  }

  #incarnationOf(nodeId: number): string | null {
    const broker = this.#options.image.brokers.get(nodeId);
    return broker === undefined ? null : uuidFromBytes(broker.incarnation);
  }

  #end(nodeId: number): void {
    this.#sessions.get(nodeId)?.followerSession.end();
    this.#sessions.delete(nodeId);
  }
}
