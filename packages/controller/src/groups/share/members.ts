import { type Clock, getOrCreate } from "@ottla/host";
import type { pb } from "@ottla/protocol";

/** A member of a share group, as its heartbeats describe it. */
export interface ShareMember {
  readonly memberId: string;
  readonly clientId: string;
  readonly clientHost: string;
  readonly rack: string;
  topics: readonly string[];
  /** The group's epoch when the member last got its partitions. */
  epoch: number;
  lastHeartbeatMs: number;
}

interface ShareGroup {
  readonly members: Map<string, ShareMember>;
  /** For each topic, the index of each member among its subscribers. Null when it is out of date; `subscriberPosition` rebuilds it. */
  subscribers: Map<string, Map<string, number>> | null;
  /** Rises when members, topics or leaders change, so that every member gets its partitions again with its next heartbeat. */
  epoch: number;
  /** The argument `topicChanges` of the last call of `refreshEpoch`; -1 before the first call. */
  topicChanges: number;
}

/** The minimum interval between two scans for members whose session has timed out. */
const SWEEP_EVERY_MS = 1_000;

/**
 * The members of all share groups, in the memory of the leading controller. Only their ids are stored, because the leader of each
 * partition keeps the record locks. After an election members rejoin with their next heartbeat.
 */
export class ShareMembers {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #groups = new Map<string, ShareGroup>();
  /** By group, the members of the previous controller that have neither rejoined nor left. */
  readonly #expected = new Map<string, { readonly ids: Set<string>; readonly hasUnlisted: boolean; readonly sinceMs: number }>();
  #sweptMs = -Infinity;
  #count = 0;

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  /** The members of all share groups. */
  get count(): number {
    return this.#count;
  }

  /** The members of a group whose session has not timed out. */
  of(group: string): readonly ShareMember[] {
    return [...(this.#groups.get(group)?.members.values() ?? [])];
  }

  countOf(group: string): number {
    return this.#groups.get(group)?.members.size ?? 0;
  }

  get(group: string, memberId: string): ShareMember | undefined {
    return this.#groups.get(group)?.members.get(memberId);
  }

  expect(group: string, { ids, hasUnlisted }: pb.ShareMemberList): void {
    this.#expected.set(group, { ids: new Set(ids), hasUnlisted, sinceMs: this.#clock.monotonicMs() });
  }

  expectedIn(group: string): pb.ShareMemberList {
    const { ids = [], hasUnlisted = false } = this.#expected.get(group) ?? {};
    return { ids: [...ids], hasUnlisted };
  }

  expectsAnyIn(group: string): boolean {
    const { ids, hasUnlisted } = this.expectedIn(group);
    return hasUnlisted || ids.length > 0;
  }

  join(group: string, joining: Omit<ShareMember, "epoch" | "lastHeartbeatMs">): ShareMember {
    const shareGroup = this.#groupOf(group);
    const member = { ...joining, epoch: 0, lastHeartbeatMs: this.#clock.monotonicMs() };
    this.#expected.get(group)?.ids.delete(member.memberId);
    const isNew = !shareGroup.members.has(member.memberId);
    if (isNew) this.#count++;
    shareGroup.members.set(member.memberId, member);
    if (isNew && shareGroup.subscribers) addSubscriber(shareGroup.subscribers, member);
    else shareGroup.subscribers = null;
    shareGroup.epoch++;
    return member;
  }

  leave(group: string, memberId: string): void {
    this.#expected.get(group)?.ids.delete(memberId);
    const shareGroup = this.#groups.get(group);
    if (!shareGroup?.members.delete(memberId)) return;
    this.#count--;
    shareGroup.subscribers = null;
    shareGroup.epoch++;
    if (shareGroup.members.size === 0) this.#groups.delete(group);
  }

  /**
   * Restarts the session timeout of a member, and updates its subscribed topics. Empty `topics` mean that the subscription has not changed.
   */
  recordHeartbeat(group: string, member: ShareMember, topics: readonly string[]): void {
    member.lastHeartbeatMs = this.#clock.monotonicMs();
    if (topics.length === 0 || sameTopics(topics, member.topics)) return;
    member.topics = topics;
    const shareGroup = this.#groupOf(group);
    shareGroup.subscribers = null;
    shareGroup.epoch++;
  }

  /**
   * Removes members whose session has timed out. Call this regularly, not only on heartbeats: a group whose members have all died sends
   * none.
   * @returns the groups that have lost members
   */
  removeExpired(sessionTimeoutMsOf: (group: string) => number): Set<string> {
    const changed = new Set<string>();
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#sweptMs < SWEEP_EVERY_MS) return changed;
    this.#sweptMs = nowMs;
    for (const [group, { members }] of this.#groups) {
      const timeoutMs = sessionTimeoutMsOf(group);
      for (const { memberId, lastHeartbeatMs } of members.values()) {
        if (nowMs - lastHeartbeatMs <= timeoutMs) continue;
        this.leave(group, memberId);
        changed.add(group);
      }
    }
    for (const [group, { sinceMs }] of this.#expected) {
      if (nowMs - sinceMs <= sessionTimeoutMsOf(group)) continue;
      if (this.expectsAnyIn(group)) changed.add(group);
      this.#expected.delete(group);
    }
    return changed;
  }

  /** Raises the epoch if topics have changed.
   * @param topicChanges rises whenever topics are created, extended or deleted, or a partition gets a new leader
   * @returns the group's epoch */
  refreshEpoch(group: string, topicChanges: number): number {
    const shareGroup = this.#groups.get(group);
    if (!shareGroup) return 0;
    if (shareGroup.topicChanges !== topicChanges) {
      shareGroup.topicChanges = topicChanges;
      shareGroup.epoch++;
    }
    return shareGroup.epoch;
  }

  /** The index of a member among the subscribers of a topic, and their number. */
  subscriberPosition(group: string, { memberId }: ShareMember, topic: string): { readonly index: number; readonly count: number } {
    const shareGroup = this.#groupOf(group);
    if (!shareGroup.subscribers) {
      shareGroup.subscribers = new Map();
      for (const member of shareGroup.members.values()) addSubscriber(shareGroup.subscribers, member);
    }
    const subscribers = shareGroup.subscribers.get(topic);
    return { index: subscribers?.get(memberId) ?? 0, count: Math.max(1, subscribers?.size ?? 0) };
  }

  clear(): void {
    this.#groups.clear();
    this.#expected.clear();
    this.#count = 0;
  }

  #groupOf(group: string): ShareGroup {
    return getOrCreate(this.#groups, group, () => ({ members: new Map(), subscribers: new Map(), epoch: 0, topicChanges: -1 }));
  }
}

function addSubscriber(subscribers: Map<string, Map<string, number>>, { memberId, topics }: ShareMember): void {
  for (const topic of topics) {
    let ofTopic = subscribers.get(topic);
    if (!ofTopic) subscribers.set(topic, (ofTopic = new Map()));
    ofTopic.set(memberId, ofTopic.size);
  }
}

function sameTopics(one: readonly string[], other: readonly string[]): boolean {
  const others = new Set(other);
  return one.length === other.length && one.every((topic) => others.has(topic));
}
