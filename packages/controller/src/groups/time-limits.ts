import { pb, uuidFromBytes } from "@ottla/protocol";
import type { NodeConfig } from "@ottla/settings";
import type { PendingEntry } from "../state/pending-entry.ts";
import type { Group } from "../state/groups.ts";
import type { State } from "../state/state.ts";
import type { TimeLimit } from "../commands/time-limits.ts";
import { formatSeconds } from "./history.ts";
import { completeJoin } from "./rebalance.ts";
import { removeMember } from "./remove-member.ts";
import { removeAbandonedGroups } from "./unused-groups.ts";

const { PREPARING, COMPLETING } = pb.GroupRecord_Phase;
const { TIMED_OUT, TOO_SLOW } = pb.GroupEvent_Kind;

/**
 * The timeouts of groups: each member's session and revocation timeouts, the rebalance timeout, and the periodic removal of empty groups.
 * The timer of a limit runs as long as the state yields a limit with its `key`. After `ms`, the controller calls `decide`, which writes the
 * consequences into the pending entry. `decide` returns whether work is left for another entry.
 */
export function* groupTimeLimits(state: State, config: NodeConfig): Iterable<TimeLimit> {
  for (const group of state.groups.all()) {
    for (const member of group.members.values()) yield* memberLimits(member);
    // The two phases are Kafka's PreparingRebalance and CompletingRebalance.
    const { phase } = group.record;
    if (phase === PREPARING || phase === COMPLETING) yield rebalanceLimit(group);
  }
  yield { key: "abandoned groups", ms: config.offsetsRetentionCheckIntervalMs, decide: removeAbandonedGroups };
}

/** The key of a member's session timeout, which restarts with each heartbeat. */
export function sessionKey({ group, memberId }: Pick<pb.GroupMemberRecord, "group" | "memberId">): string {
  // Ids may contain spaces, so the length tells where the group's id ends.
  return `session ${group.length} ${group} ${memberId}`;
}

function* memberLimits(member: pb.GroupMemberRecord): Iterable<TimeLimit> {
  const { group, memberId, sessionTimeoutMs, rebalanceTimeoutMs } = member;
  const evict = (entry: PendingEntry, kind: pb.GroupEvent_Kind, why: string): false => {
    removeMember(entry, group, memberId, kind, why);
    return false;
  };
  yield {
    key: sessionKey(member),
    ms: sessionTimeoutMs,
    decide: (entry) => evict(entry, TIMED_OUT, `silent for ${formatSeconds(sessionTimeoutMs)}`),
  };
  const key = revokingKey(member);
  if (key === null) return;
  yield {
    key,
    ms: rebalanceTimeoutMs,
    decide(entry) {
      const present = entry.state.groups.get(group)?.members.get(memberId);
      if (!present || revokingKey(present) !== key) return false;
      return evict(entry, TOO_SLOW, `did not revoke its partitions within ${formatSeconds(rebalanceTimeoutMs)}`);
    },
  };
}

/** The key of a consumer's timeout for revoking partitions; null if it is revoking none. */
function revokingKey(member: pb.GroupMemberRecord): string | null {
  const { revoking = [] } = member.consumer ?? {};
  if (revoking.length === 0) return null;
  const partitions = revoking.map((topic) => `${uuidFromBytes(topic.topicId)}: ${topic.partitions.join(" ")}`).join(", ");
  return `revoking ${member.generation} ${partitions} ${sessionKey(member)}`;
}

/**
 * The timeout of a rebalance phase, which is the longest rebalance timeout of any member. When it expires, the join completes without the
 * members that have not rejoined, or the group leader is removed if it has not sent the assignments.
 */
function rebalanceLimit({ record: { group: id, generation, phase }, members }: Group): TimeLimit {
  return {
    key: `rebalance ${phase} ${generation} ${id}`,
    ms: Math.max(0, ...Array.from(members.values(), ({ rebalanceTimeoutMs }) => rebalanceTimeoutMs)),
    decide(entry) {
      const group = entry.state.groups.get(id);
      if (group?.record.generation !== generation || group.record.phase !== phase) return false;
      if (phase === PREPARING) completeJoin(entry, group);
      else removeMember(entry, id, group.record.leader, TOO_SLOW, "did not share out the partitions");
      return false;
    },
  };
}
