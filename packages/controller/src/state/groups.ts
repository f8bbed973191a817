import { type FactChange, type FactKey, type FactHandlers, setOrDelete, sortableNumber } from "@ottla/metadata";
import { assert, pb } from "@ottla/protocol";
import { AssignmentEpochs } from "./assignment-epochs.ts";
import { EventHistory } from "./events.ts";
import { Holdings } from "./holdings.ts";
import type { State } from "./state.ts";

export interface Group {
  /** The group's latest metadata record, with its own state, such as its phase. */
  readonly record: pb.GroupRecord;
  /** By member id, in the order in which they first joined. */
  readonly members: ReadonlyMap<string, pb.GroupMemberRecord>;
  /** Recent events: members that joined or left, and rebalances. */
  readonly history: EventHistory<pb.GroupEvent>;
  /** Which partitions the members hold, and which they should hold. */
  readonly holdings: Holdings;
}

interface MutableGroup extends Group {
  record: pb.GroupRecord;
  readonly members: Map<string, pb.GroupMemberRecord>;
}

/** Groups with their members. A group that has only committed offsets may be found in `Offsets` alone. */
export class Groups {
  readonly assignmentEpochs = new AssignmentEpochs();
  readonly #byId = new Map<string, MutableGroup>();
  readonly #rebalancing = new Set<string>();
  #shareGroupCount = 0;
  #memberCount = 0;
  #olderEventCount = 0;
  #changes = 0;

  get(id: string): Group | undefined {
    return this.#byId.get(id);
  }

  all(): Iterable<Group> {
    return this.#byId.values();
  }

  /** A counter that increases with each change of a group or of a member. */
  get changeCount(): number {
    return this.#changes;
  }

  get shareGroupCount(): number {
    return this.#shareGroupCount;
  }

  get consumerGroupCount(): number {
    return this.#byId.size - this.#shareGroupCount;
  }

  /** The members of all consumer groups. */
  get memberCount(): number {
    return this.#memberCount;
  }

  /** How many events the histories of all groups have, without the newest event of each. */
  get olderEventCount(): number {
    return this.#olderEventCount;
  }

  /** The ids of the groups in a classic rebalance: their members are rejoining or waiting for their assignments. */
  get rebalancing(): ReadonlySet<string> {
    return this.#rebalancing;
  }

  /**
   * Applies the change of a group's record. As in the next two methods, `before` is null for a new record, `after` is null for a removed
   * one, and `value` is the new record, or the removed one.
   */
  changeGroup({ value: { group: id, phase }, before, after }: FactChange<pb.GroupRecord>): void {
    this.#changes++;
    this.#shareGroupCount += Number(after?.type === pb.GroupType.SHARE) - Number(before?.type === pb.GroupType.SHARE);
    const group = this.#byId.get(id);
    if (after === null) {
      assert(group?.members.size === 0, `group "${id}" is removed before its members`);
      this.#byId.delete(id);
    } else if (group) group.record = after;
    else this.#byId.set(id, newGroup(after));
    const isRebalancing = phase === pb.GroupRecord_Phase.PREPARING || phase === pb.GroupRecord_Phase.COMPLETING;
    if (after && isRebalancing) this.#rebalancing.add(id);
    else this.#rebalancing.delete(id);
  }

  changeMember({ value: { group: id, memberId }, before, after }: FactChange<pb.GroupMemberRecord>): void {
    this.#changes++;
    const group = this.#byId.get(id);
    assert(group !== undefined, `member ${memberId} belongs to group "${id}", which does not exist`);
    setOrDelete(group.members, memberId, after);
    this.#memberCount += (after ? 1 : 0) - (before ? 1 : 0);
    // Only members of a group with the consumer protocol (KIP-848) have the field `consumer`, which lists their partitions.
    if (before?.consumer || after?.consumer) group.holdings.applyChange(before, after);
    if (after?.consumer) this.assignmentEpochs.applyChange(before, after);
  }

  changeEvent({ value: { group: id }, before, after }: FactChange<pb.GroupEventRecord>): void {
    const group = this.#byId.get(id);
    assert(group !== undefined, `an event belongs to group "${id}", which does not exist`);
    this.#olderEventCount -= Math.max(0, group.history.size - 1);
    group.history.applyChange(before?.event ?? null, after?.event ?? null);
    this.#olderEventCount += Math.max(0, group.history.size - 1);
  }
}

function newGroup(record: pb.GroupRecord): MutableGroup {
  const members = new Map<string, pb.GroupMemberRecord>();
  return { record, members, history: new EventHistory(), holdings: new Holdings(members) };
}

/** How many events the state keeps of each group at most; with many groups it is fewer, see trim-histories.ts. */
const MAX_GROUP_EVENTS = 100;

// The state is stored as keys and values. The first letter of a key sets the order of the keys, so that a group comes before its members
// and events.
const groupKey = (group: string): FactKey => `b/group/${group}`;

/** Ids may contain any character, even the separator: the length tells where the group's id ends. */
const memberKey = (group: string, memberId: string): FactKey => `c/group-member/${group.length}/${group}/${memberId}`;

/** Each event replaces the one MAX_GROUP_EVENTS before it. */
const eventKey = (group: string, number: number): FactKey =>
  `d/group-event/${group.length}/${group}/${sortableNumber(number % MAX_GROUP_EVENTS)}`;

/**
 * How group records change the state. A record that sets a value (a fact) has a key and updates {@link Groups}; a removal lists the keys to
 * delete.
 */
export const groupFacts: FactHandlers<
  State,
  "group" | "groupMember" | "groupEvent" | "removeGroup" | "removeGroupMember" | "removeGroupEvent"
> = {
  group: { key: ({ group }) => groupKey(group), updateTables: (change, { groups }) => groups.changeGroup(change) },
  groupMember: {
    key: ({ group, memberId }) => memberKey(group, memberId),
    updateTables: (change, { groups }) => groups.changeMember(change),
  },
  groupEvent: {
    key: ({ group, event }) => eventKey(group, event?.number ?? 0),
    updateTables: (change, { groups }) => groups.changeEvent(change),
  },
  *removeGroup({ group: id }, { groups }) {
    const group = groups.get(id);
    for (const { number } of group?.history.after(0) ?? []) yield eventKey(id, number);
    for (const memberId of group?.members.keys() ?? []) yield memberKey(id, memberId);
    yield groupKey(id);
  },
  removeGroupMember: ({ group, memberId }) => [memberKey(group, memberId)],
  removeGroupEvent: ({ group, number }) => [eventKey(group, number)],
};
