import type { Clock, Service, Timer } from "@ottla/host";
import type { ClusterImage } from "@ottla/metadata";
import type { pb, Uuid } from "@ottla/protocol";
import type { Follower } from "../partition/follower/follower.ts";
import type { InSyncProposal } from "../partition/leader/in-sync.ts";
import type { PartitionPeers } from "../partition/environment.ts";
import { LeaderLinks, type LeaderLinksOptions } from "./follower/leaders.ts";
import { TruncationReporter } from "./follower/truncations.ts";
import { FollowerSessions, type FollowerSessionsOptions } from "./leader/followers.ts";
import { InSyncChanges } from "./leader/in-sync-changes.ts";

export interface ReplicationOptions extends FollowerSessionsOptions, LeaderLinksOptions {
  /** Whether the controllers have been silent for so long that this broker may have been fenced. */
  controllersLost(): boolean;
  /** Sends proposed ISR changes to the controllers. */
  alterPartitions(value: pb.AlterPartitionsCommand, timeoutMs: number): Promise<pb.AlterPartitionsReply>;
  reportTruncations(value: pb.ReportTruncationsCommand, timeoutMs: number): Promise<unknown>;
}

/**
 * Replicates partitions between brokers: sends the partitions that this broker leads to their followers, and receives those that it follows
 * from their leaders.
 */
export class Replication implements PartitionPeers {
  /** The network service that other brokers dial in order to follow the partitions that this broker leads. */
  readonly service: Service;
  readonly #clock: Clock;
  readonly #image: ClusterImage;
  readonly #controllersLost: () => boolean;
  /** Sessions with the brokers that follow this one. */
  readonly #leaderSide: FollowerSessions;
  /** Sessions with the brokers that this one follows. */
  readonly #followerSide: LeaderLinks;
  readonly #isrChanges: InSyncChanges;
  readonly #truncations: TruncationReporter;
  #changedBrokers = new Set<number>();
  #changeTimer: Timer | null = null;

  constructor(options: ReplicationOptions) {
    const { clock, logger } = options;
    this.#clock = clock;
    this.#image = options.image;
    this.#controllersLost = () => options.controllersLost();
    this.#leaderSide = new FollowerSessions(options);
    this.#followerSide = new LeaderLinks(options);
    this.#isrChanges = new InSyncChanges({ clock, logger, command: (value, timeoutMs) => options.alterPartitions(value, timeoutMs) });
    this.#truncations = new TruncationReporter({
      clock,
      logger,
      command: (value, timeoutMs) => options.reportTruncations(value, timeoutMs),
    });
    this.service = this.#leaderSide.service;
  }

  /** Call this when the metadata image has changed. The calls of one turn of the event loop are handled together.
   * @param brokers the brokers whose registration in the metadata has changed */
  onImageChanged(brokers: Iterable<number>): void {
    for (const broker of brokers) this.#changedBrokers.add(broker);
    this.#changeTimer ??= this.#clock.soon(() => {
      this.#changeTimer = null;
      const changed = this.#changedBrokers;
      this.#changedBrokers = new Set();
      this.#leaderSide.onImageChanged();
      this.#followerSide.onImageChanged(changed);
    });
  }

  onLeading(topicId: Uuid, index: number): void {
    this.#leaderSide.onLeading(topicId, index);
  }

  async close(): Promise<void> {
    this.#changeTimer?.cancel();
    this.#leaderSide.close();
    this.#isrChanges.close();
    this.#truncations.close();
    await this.#followerSide.close();
  }

  get controllersLost(): boolean {
    return this.#controllersLost();
  }

  brokerEpoch(nodeId: number): number | null {
    return this.#image.brokers.get(nodeId)?.brokerEpoch ?? null;
  }

  /** Whether a broker may join an ISR. */
  mayJoin(nodeId: number, brokerEpoch: number): boolean {
    const broker = this.#image.brokers.get(nodeId);
    return broker !== undefined && broker.brokerEpoch === brokerEpoch && !broker.fenced && !broker.shuttingDown;
  }

  isDemoted(nodeId: number): boolean {
    return this.#image.brokers.get(nodeId)?.demotion !== undefined;
  }

  unreachedBrokers(): number[] {
    return this.#followerSide.unreachedBrokers();
  }

  connectToAll(isWanted: boolean): void {
    this.#followerSide.connectToAll(isWanted);
  }

  /** Sends a leader's proposal of a new ISR to the controllers. */
  propose(proposal: InSyncProposal): void {
    this.#isrChanges.propose(proposal);
  }

  /** Attaches a replica on this broker to its leader, so that the leader starts to send it records. */
  follow(follower: Follower): void {
    this.#followerSide.follow(follower);
  }

  stopFollowing(follower: Follower): void {
    this.#followerSide.stopFollowing(follower);
  }

  /** Why the follower's leader cannot be reached; null while it can, as far as is known. */
  whyUnreachable(follower: Follower): string | null {
    return this.#followerSide.whyUnreachable(follower);
  }

  /** Reports the changed state of a follower's log to its leader. */
  reportProgress(follower: Follower): void {
    this.#followerSide.reportProgress(follower);
  }

  /** Attaches the follower to its leader again. The leader's response says from which offset replication continues. */
  sendAttachRequest(follower: Follower): void {
    this.#followerSide.sendAttachRequest(follower);
  }

  /** Tells the controllers that a log was truncated; they record it as a cluster event. */
  reportTruncation(truncation: pb.Truncation): void {
    this.#truncations.add(truncation);
  }
}
