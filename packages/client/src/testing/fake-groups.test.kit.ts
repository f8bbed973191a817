import { pb, ProtocolError, uuidFromBytes, type ErrorName } from "@ottla/protocol";
import type { FakeState } from "./fake-state.test.kit.ts";

const SESSION_TIMEOUT_MS = 45_000;
const HEARTBEAT_INTERVAL_MS = 5_000;
const CHECK_MS = 10;

interface FakeMember {
  readonly id: string;
  readonly instanceId: string | undefined;
  readonly rebalanceTimeoutMs: number;
  readonly subscription: pb.Subscription;
  epoch: number;
  /** Partitions as `topic id/number`. */
  target: Set<string>;
  assigned: Set<string>;
  revoking: Set<string>;
  revokingSinceMs: number;
  heardMs: number;
  /** The assignment in the last answer. */
  told: string;
  away: boolean;
}

interface FakeGroup {
  epoch: number;
  readonly members: Map<string, FakeMember>;
}

/** Groups whose partitions the cluster shares out (KIP-848): a partition gets a new owner once the former one has revoked it. */
export class FakeGroups {
  readonly #state: FakeState;
  readonly #groups = new Map<string, FakeGroup>();
  /** Called for each heartbeat; returns its error, if any. */
  onHeartbeat: (call: pb.ConsumerHeartbeatCall) => ErrorName | undefined = () => undefined;

  constructor(state: FakeState) {
    this.#state = state;
  }

  memberIds(group: string): string[] {
    return [...(this.#groups.get(group)?.members.keys() ?? [])];
  }

  describe(group: string): pb.GroupDescription {
    const members = [...(this.#groups.get(group)?.members.values() ?? [])].map(({ id, instanceId, assigned, target }) =>
      pb.MemberDescription.create({
        memberId: id,
        instanceId,
        clientId: "c",
        clientHost: "client",
        assigned: this.#topicsOf([...assigned]),
        target: this.#topicsOf([...target]),
      }),
    );
    return pb.GroupDescription.create({ group, members });
  }

  /** Takes a member out of the group, as an administrator or a timeout does. */
  expel(group: string, memberId: string): void {
    const found = this.#groups.get(group);
    if (found?.members.delete(memberId)) this.#shareOut(found);
  }

  /** Raises the epoch of a group, as when another member joins. */
  rebalance(group: string): void {
    const found = this.#groups.get(group);
    if (found !== undefined) this.#shareOut(found);
  }

  /** @param isOpen whether the client can still get the answer; without it a heartbeat that waits has no effect */
  async heartbeat(call: pb.ConsumerHeartbeatCall, isOpen: () => boolean): Promise<pb.ConsumerHeartbeatAnswer> {
    const { clock } = this.#state;
    const scripted = this.onHeartbeat(call);
    if (scripted !== undefined) throw new ProtocolError(scripted, "as scripted");
    if (call.memberEpoch < 0) return this.#leave(call);
    const untilMs = clock.monotonicMs() + call.waitMs;
    const group = this.#group(call.group);
    if (call.memberEpoch === 0) this.#join(group, call);
    for (let held = call.held; ; held = undefined) {
      const member = this.#known(group, call);
      member.heardMs = clock.monotonicMs();
      reconcile(group, member, held === undefined ? null : keysOf(held.topics), clock.monotonicMs());
      const assigned = [...member.assigned].toSorted();
      const isWhole = call.subscription !== undefined;
      const isNew = call.memberEpoch !== member.epoch || member.told !== assigned.join();
      if (isNew || isWhole || clock.monotonicMs() >= untilMs) {
        member.told = assigned.join();
        const assignment = isNew || isWhole ? { topics: this.#topicsOf(assigned) } : undefined;
        return { memberId: member.id, memberEpoch: member.epoch, heartbeatIntervalMs: HEARTBEAT_INTERVAL_MS, assignment };
      }
      await new Promise<void>((resolve) => clock.after(CHECK_MS, resolve));
      if (!isOpen()) throw new ProtocolError("NETWORK_EXCEPTION", "the client is gone");
    }
  }

  /** @throws ProtocolError when the commit does not come from a present member of the group */
  checkCommit({ group: name, member }: pb.CommitOffsetsCall): void {
    const group = this.#groups.get(name);
    this.#expire(group);
    if (group === undefined || (member === undefined && group.members.size === 0)) return;
    const known = group.members.get(member?.memberId ?? "");
    if (known === undefined) throw new ProtocolError("UNKNOWN_MEMBER_ID", `group "${name}" has no such member`);
    if (known.epoch !== member?.generation) throw new ProtocolError("STALE_MEMBER_EPOCH", `the member is in epoch ${known.epoch}`);
  }

  #group(name: string): FakeGroup {
    const group = this.#groups.get(name) ?? { epoch: 0, members: new Map<string, FakeMember>() };
    this.#groups.set(name, group);
    this.#expire(group);
    return group;
  }

  #join(group: FakeGroup, { memberId, instanceId, takesOver, subscription, rebalanceTimeoutMs }: pb.ConsumerHeartbeatCall): void {
    if (subscription === undefined) throw new ProtocolError("INVALID_REQUEST", "who joins must subscribe");
    const former = [...group.members.values()].find((each) => instanceId !== undefined && each.instanceId === instanceId);
    if (former !== undefined && !former.away && !takesOver && former.id !== memberId)
      throw new ProtocolError("UNRELEASED_INSTANCE_ID", `instance id ${instanceId} is in use`);
    if (former !== undefined) group.members.delete(former.id);
    const none = { target: new Set<string>(), assigned: new Set<string>(), revoking: new Set<string>(), revokingSinceMs: 0 };
    const heardMs = this.#state.clock.monotonicMs();
    const member = { id: memberId, instanceId, subscription, rebalanceTimeoutMs, epoch: 0, ...none, heardMs, told: "?", away: false };
    if (former !== undefined) member.target = former.target;
    group.members.set(memberId, member);
    if (former === undefined) this.#shareOut(group);
  }

  #leave({ group: name, memberId, memberEpoch }: pb.ConsumerHeartbeatCall): pb.ConsumerHeartbeatAnswer {
    const member = this.#known(this.#group(name), { group: name, memberId });
    if (memberEpoch === -2) member.away = true;
    else this.expel(name, memberId);
    return { memberId, memberEpoch, heartbeatIntervalMs: 0, assignment: undefined };
  }

  #known(group: FakeGroup, { group: name, memberId, memberEpoch = 0 }: Partial<pb.ConsumerHeartbeatCall>): FakeMember {
    this.#expire(group);
    const member = group.members.get(memberId ?? "");
    if (member === undefined) throw new ProtocolError("UNKNOWN_MEMBER_ID", `group "${name}" has no member ${memberId}`);
    if (memberEpoch > member.epoch) throw new ProtocolError("FENCED_MEMBER_EPOCH", `the member is in epoch ${member.epoch}`);
    return member;
  }

  /** Removes members that were silent for too long, or did not revoke their partitions in time. */
  #expire(group: FakeGroup | undefined): void {
    const nowMs = this.#state.clock.monotonicMs();
    for (const member of group?.members.values() ?? []) {
      const isSlow = member.revoking.size > 0 && nowMs - member.revokingSinceMs > member.rebalanceTimeoutMs;
      if (!isSlow && nowMs - member.heardMs <= SESSION_TIMEOUT_MS) continue;
      group?.members.delete(member.id);
      if (group !== undefined) this.#shareOut(group);
    }
  }

  /** Gives each member the same number of partitions, and moves as few as possible. */
  #shareOut(group: FakeGroup): void {
    group.epoch++;
    const members = [...group.members.values()];
    const topics = [...this.#state.topics.values()];
    const isRead = (name: string): boolean =>
      members.some(
        ({ subscription: { topics: names, pattern } }) =>
          names.includes(name) || (pattern !== "" && new RegExp(`^(?:${pattern})$`).test(name)),
      );
    const read = topics.filter(({ name }) => isRead(name));
    const all = read.flatMap(({ id, partitions }) => partitions.map((_, number) => `${uuidFromBytes(id)}/${number}`));
    const open = new Set(all);
    for (const [at, member] of members.entries()) {
      const share = Math.floor(all.length / members.length) + (at < all.length % members.length ? 1 : 0);
      member.target = new Set([...member.target].filter((key) => open.has(key)).slice(0, share));
      for (const key of member.target) open.delete(key);
    }
    for (const [at, { target }] of members.entries()) {
      const share = Math.floor(all.length / members.length) + (at < all.length % members.length ? 1 : 0);
      for (const key of open) {
        if (target.size >= share) break;
        target.add(key);
        open.delete(key);
      }
    }
  }

  #topicsOf(keys: readonly string[]): pb.TopicPartitions[] {
    return [...this.#state.topics.values()].flatMap(({ id }) => {
      const partitions = keys.filter((key) => key.startsWith(`${uuidFromBytes(id)}/`)).map((key) => Number(key.split("/")[1]));
      return partitions.length === 0 ? [] : [{ topicId: id, partitions }];
    });
  }
}

function keysOf(topics: readonly pb.TopicPartitions[]): Set<string> {
  return new Set(topics.flatMap(({ topicId, partitions }) => partitions.map((number) => `${uuidFromBytes(topicId)}/${number}`)));
}

/** Brings a member one step nearer to its target.
 * @param held what it says it holds; null if it does not say */
function reconcile(group: FakeGroup, member: FakeMember, held: ReadonlySet<string> | null, nowMs: number): void {
  const stillHolds = (keys: ReadonlySet<string>): boolean => [...keys].some((key) => held === null || held.has(key));
  if (stillHolds(member.revoking)) return;
  const gone = new Set([...member.assigned].filter((key) => !member.target.has(key)));
  for (const key of gone) member.assigned.delete(key);
  member.revoking = stillHolds(gone) ? gone : new Set();
  member.revokingSinceMs = nowMs;
  if (member.revoking.size > 0) return;
  member.epoch = group.epoch;
  const others = [...group.members.values()].filter((each) => each !== member);
  for (const key of member.target)
    if (!others.some(({ assigned, revoking }) => assigned.has(key) || revoking.has(key))) member.assigned.add(key);
}
