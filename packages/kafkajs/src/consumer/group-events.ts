import type { TopicPartition } from "@ottla/client";
import type { DropInMember } from "@ottla/client/internal";
import type { Offsets } from "../api/client.ts";
import type { Session } from "../session/session.ts";
import { toAssignment } from "./assigners.ts";

type SyncResult = Parameters<DropInMember["onSynced"]>[0];

export interface GroupEventsOptions {
  readonly session: Session;
  readonly groupId: string;
  readonly topics: readonly string[];
  readonly isClassic: boolean;
  readonly memberId: () => string;
}

/** Turns what happens to a member into kafkajs's events. */
export class GroupEvents {
  readonly #options: GroupEventsOptions;
  #generation = -1;
  #joiningSinceMs: number | null = Date.now();
  /** The join that has not been reported yet. */
  #synced: SyncResult | null = null;

  constructor(options: GroupEventsOptions) {
    this.#options = options;
  }

  get isJoining(): boolean {
    return this.#joiningSinceMs !== null;
  }

  onRebalancing(): void {
    this.#joiningSinceMs ??= Date.now();
    this.#synced = null;
    this.#options.session.events.emit("REBALANCING", this.#member);
  }

  onSynced(result: SyncResult): void {
    const { session, topics } = this.#options;
    this.#synced = result;
    this.#generation = result.generation;
    const assignedTopics = Object.keys(toAssignment(result.partitions));
    const topicsNotSubscribed = assignedTopics.filter((topic) => !topics.includes(topic));
    if (topicsNotSubscribed.length === 0) return;
    const payload = {
      ...this.#member,
      generationId: result.generation,
      assignedTopics,
      topicsSubscribed: [...topics],
      topicsNotSubscribed,
    };
    session.logger.warn(
      "The group's leader has assigned topics to which this consumer does not subscribe. Nobody reads those partitions",
      payload,
    );
    session.events.emit("RECEIVED_UNSUBSCRIBED_TOPICS", payload);
  }

  /** A join is reported only now, when the start offsets are known: a message that a listener then causes is not missed.
   * @returns false if the member has only released its partitions, in order to join again */
  onReconciled(partitions: readonly TopicPartition[]): boolean {
    const { session, isClassic } = this.#options;
    if (isClassic && this.#synced === null) return false;
    const { leader = "", assignor = "consumer" } = this.#synced ?? {};
    const payload = {
      ...this.#member,
      leaderId: leader,
      isLeader: leader === this.#member.memberId,
      groupProtocol: assignor,
      memberAssignment: toAssignment(partitions),
      duration: Date.now() - (this.#joiningSinceMs ?? Date.now()),
    };
    this.#synced = null;
    this.#joiningSinceMs = null;
    session.logger.info("Joined the group", payload);
    session.events.emit("GROUP_JOIN", payload);
    return true;
  }

  onHeartbeat(generation: number): void {
    this.#generation = generation;
    this.#options.session.events.emit("HEARTBEAT", { ...this.#member, groupGenerationId: generation });
  }

  onCommitted({ topics }: Offsets): void {
    const { session, groupId, memberId } = this.#options;
    session.events.emit("COMMIT_OFFSETS", { groupId, memberId: memberId(), groupGenerationId: this.#generation, topics });
  }

  get #member(): { groupId: string; memberId: string } {
    return { groupId: this.#options.groupId, memberId: this.#options.memberId() };
  }
}
