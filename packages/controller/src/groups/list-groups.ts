import { pb } from "@ottla/protocol";
import type { Context } from "../commands/context.ts";
import type { Group } from "../state/groups.ts";
import { isPastRetention } from "./offset-retention.ts";
import { allProgress } from "./share/subscriptions.ts";

const { EMPTY_GROUP, PREPARING_REBALANCE, COMPLETING_REBALANCE, RECONCILING, STABLE_GROUP } = pb.GroupState;
/** Indexed by the phase of a classic group. */
const stateOfPhase = [EMPTY_GROUP, PREPARING_REBALANCE, COMPLETING_REBALANCE, STABLE_GROUP];

/**
 * Lists the groups that have members, or offsets that are committed or in an open transaction. The empty group id is valid only for
 * Kafka's clients, so others must ask for it.
 */
export function listGroups(context: Context, call: pb.ListGroupsCall): pb.ListGroupsAnswer {
  const { entry, allowEmptyGroup, shareMembers } = context;
  const { groups, offsets, pendingOffsets } = entry.state;
  const listed: pb.ListedGroup[] = [];
  for (const [group, ofGroup] of offsets.groups()) {
    const known = groups.get(group);
    let [partitions, lastCommitMs] = [0, -1];
    let unused = known === undefined || known.members.size === 0;
    for (const offset of ofGroup) {
      partitions++;
      lastCommitMs = Math.max(lastCommitMs, offset.commitTimeMs);
      unused &&= isPastRetention(context, known, offset);
    }
    if (unused && call.onlyInUse) continue;
    const emptySinceMs = known?.members.size === 0 ? known.record.changedMs : undefined;
    listed.push({ group, partitions, lastCommitMs, emptySinceMs, unused, ...summaryOf(known) });
  }
  // Then the groups without committed offsets.
  for (const group of groups.all()) {
    const { group: id } = group.record;
    if (offsets.ofGroup(id)) continue;
    const isShareGroup = group.record.type === pb.GroupType.SHARE;
    const summary = isShareGroup ? shareSummaryOf(shareMembers.countOf(id)) : summaryOf(group);
    const partitions = isShareGroup ? allProgress(entry.state, id).length : 0;
    listed.push({ group: id, partitions, lastCommitMs: -1, emptySinceMs: undefined, unused: false, ...summary });
  }
  for (const group of new Set(Array.from(pendingOffsets.all(), ({ offset }) => offset.group)))
    if (!offsets.ofGroup(group) && !groups.get(group))
      listed.push({ group, partitions: 0, lastCommitMs: -1, emptySinceMs: undefined, unused: false, ...summaryOf(undefined) });
  return { groups: allowEmptyGroup || call.withEmptyId ? listed : listed.filter(({ group }) => group !== "") };
}

function summaryOf(group: Group | undefined): Pick<pb.ListedGroup, "type" | "state" | "members" | "protocolType"> {
  if (!group) return { type: pb.GroupType.CLASSIC, state: EMPTY_GROUP, members: 0, protocolType: "" };
  const { type, protocolType } = group.record;
  return { type, state: stateOf(group), members: group.members.size, protocolType };
}

function shareSummaryOf(members: number): ReturnType<typeof summaryOf> {
  return { type: pb.GroupType.SHARE, state: members > 0 ? STABLE_GROUP : EMPTY_GROUP, members, protocolType: "share" };
}

function stateOf(group: Group): pb.GroupState {
  const { type, phase } = group.record;
  if (type === pb.GroupType.CLASSIC) return stateOfPhase[phase] ?? pb.GroupState.UNKNOWN_STATE;
  if (group.members.size === 0) return EMPTY_GROUP;
  // A group of the consumer protocol (KIP-848) is reconciled when every member holds exactly its target partitions.
  return group.holdings.isReconciled ? STABLE_GROUP : RECONCILING;
}
