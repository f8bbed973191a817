import type { Clock, Timer } from "@ottla/host";
import { pb } from "@ottla/protocol";
import { groupLimits, type NodeConfig } from "@ottla/settings";
import type { Proposer } from "../commands/proposer.ts";
import type { PendingEntry } from "../state/pending-entry.ts";
import type { State } from "../state/state.ts";
import { TimeLimits } from "../commands/time-limits.ts";
import { reassignAfterTopicChange } from "./consumer/assign.ts";
import { groupTimeLimits, sessionKey } from "./time-limits.ts";
import type { MemberWatch } from "./members.ts";
import { completeJoin } from "./rebalance.ts";
import { trimHistories } from "./trim-histories.ts";
import type { UnusedGroups } from "./unused-groups.ts";

/**
 * The first generation of a new group begins once no member has joined for this long, but at the latest group.initial.rebalance.delay.ms
 * after the first member joined.
 */
const QUIET_MS = 100;

/**
 * The leading controller's background work for groups: it enforces their timeouts, delays the first rebalance of a new group, reassigns
 * partitions when subscribed topics change, and removes unused groups near a limit.
 */
export class GroupWatch implements MemberWatch {
  readonly #clock: Clock;
  readonly #config: NodeConfig;
  readonly #state: State;
  /** `decide` queues a function that writes records to the pending entry. */
  readonly #proposer: Pick<Proposer, "decide">;
  readonly #timeLimits: TimeLimits;
  readonly #unusedGroups: UnusedGroups;
  /** By group: the member ids given to clients that must rejoin with them (KIP-394), each with its deadline. */
  readonly #pendingMemberIds = new Map<string, Map<string, number>>();
  /** Groups that wait for further members before their first generation begins. */
  readonly #newGroups = new Map<string, NewGroup>();
  /** The change counters of topics and ACLs, as of the last tick. */
  #topicChanges = -1;
  #aclsVersion = -1;

  constructor(o: { clock: Clock; config: NodeConfig; state: State; proposer: Pick<Proposer, "decide">; unusedGroups: UnusedGroups }) {
    this.#unusedGroups = o.unusedGroups;
    this.#clock = o.clock;
    this.#config = o.config;
    this.#state = o.state;
    this.#proposer = o.proposer;
    this.#timeLimits = new TimeLimits({
      ...o,
      limits: (state) => groupTimeLimits(state, o.config),
      changes: ({ groups }) => groups.changeCount,
    });
  }

  onLeadershipGained(): void {
    //
    for (const { record } of this.#state.groups.all()) if (isNew(record)) this.delayFirstGeneration(record);
  }

  onLeadershipLost(): void {
    for (const { timer } of this.#newGroups.values()) timer.cancel();
    this.#newGroups.clear();
    this.#pendingMemberIds.clear();
    this.#timeLimits.clear();
  }

  restartSessionTimeout(member: pb.GroupMemberRecord): void {
    this.#timeLimits.restart(sessionKey(member));
  }

  sinceHeartbeatMs(member: pb.GroupMemberRecord): number {
    return this.#timeLimits.sinceRestartMs(sessionKey(member));
  }

  addPendingMemberId(group: string, memberId: string, withinMs: number): void {
    let ids = this.#pendingMemberIds.get(group);
    if (!ids) this.#pendingMemberIds.set(group, (ids = new Map()));
    ids.set(memberId, this.#clock.monotonicMs() + withinMs);
  }

  isPendingMemberId(group: string, memberId: string): boolean {
    return this.#pendingMemberIds.get(group)?.has(memberId) === true;
  }

  /** Starts or restarts the wait for further members of a new group: see {@link QUIET_MS}. */
  delayFirstGeneration({ group, generation }: pb.GroupRecord): void {
    const nowMs = this.#clock.monotonicMs();
    const before = this.#newGroups.get(group);
    before?.timer.cancel();
    // An entry of another generation is left over from an earlier time when the group was new, so the wait starts afresh.
    const firstJoinMs = before?.generation === generation ? before.firstJoinMs : nowMs;
    const waitMs = Math.min(QUIET_MS, firstJoinMs + this.#config.groupInitialRebalanceDelayMs - nowMs);
    const timer = this.#clock.after(Math.max(0, waitMs), () =>
      this.#proposer.decide((entry) => this.#beginFirstGeneration(entry, group, newGroup)),
    );
    const newGroup = { generation, firstJoinMs, timer };
    this.#newGroups.set(group, newGroup);
  }

  /**
   * Begins the first generation, unless the members have left, or another member has joined since the timer fired and so started a new
   * timer.
   */
  #beginFirstGeneration(entry: PendingEntry, id: string, newGroup: NewGroup): void {
    if (this.#newGroups.get(id) !== newGroup) return;
    this.#newGroups.delete(id);
    const group = entry.state.groups.get(id);
    if (group && isNew(group.record) && group.record.generation === newGroup.generation) completeJoin(entry, group);
  }

  tick(): void {
    this.#timeLimits.tick();
    this.#expirePendingMemberIds();
    this.#reassignIfTopicsChanged();
    const { historyEvents } = groupLimits(this.#config);
    if (this.#state.groups.olderEventCount > historyEvents) this.#proposer.decide((entry) => trimHistories(entry, historyEvents));
    if (this.#unusedGroups.isDue(this.#state, this.#clock.wallMs())) this.#proposer.decide((entry) => this.#unusedGroups.makeRoom(entry));
  }

  #expirePendingMemberIds(): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [group, ids] of this.#pendingMemberIds) {
      for (const [memberId, untilMs] of ids) if (untilMs <= nowMs) ids.delete(memberId);
      if (ids.size === 0) this.#pendingMemberIds.delete(group);
    }
  }

  /**
   * Recomputes the assignments of consumer groups if topics or ACLs have changed since the last tick. ACLs matter because they limit the
   * topics that a pattern matches.
   */
  #reassignIfTopicsChanged(): void {
    const { topics, acls } = this.#state;
    const haveTopicsChanged = topics.revision !== this.#topicChanges;
    if (!haveTopicsChanged && acls.version === this.#aclsVersion) return;
    this.#topicChanges = topics.revision;
    this.#aclsVersion = acls.version;
    for (const { record, members } of this.#state.groups.all()) {
      if (record.type !== pb.GroupType.CONSUMER || members.size === 0) continue;
      const dependsOnAcls = [...members.values()].some(({ consumer }) => consumer?.reader !== undefined);
      if (!haveTopicsChanged && !dependsOnAcls) continue;
      this.#proposer.decide((entry) => reassignAfterTopicChange(entry, record.group));
    }
  }
}

interface NewGroup {
  readonly generation: number;
  readonly firstJoinMs: number;
  /** Fires when the first generation is to begin. */
  readonly timer: Timer;
}

/**
 * Whether the group is preparing its first generation since it was created or was last empty. Only such a group has not chosen a protocol
 * yet.
 */
function isNew({ phase, protocol }: pb.GroupRecord): boolean {
  return phase === pb.GroupRecord_Phase.PREPARING && protocol === "";
}
