import { pb } from "@ottla/protocol";
import type { Context } from "../commands/context.ts";
import type { PendingEntry } from "../state/pending-entry.ts";
import { unknownGroup } from "./delete-groups.ts";

const { ADMINISTERED, REBALANCED, REPLACED, TIMED_OUT } = pb.GroupEvent_Kind;
/** Events that are ignored in calculating for how long a rebalance left partitions unread. */
const kindsWithoutIdleTime: ReadonlySet<pb.GroupEvent_Kind> = new Set([ADMINISTERED, REPLACED]);
/** The reason of an event, which may come from a client, is truncated to this length. */
const MAX_REASON_LENGTH = 255;

/** The optional fields of a group event. */
type Details = Partial<Pick<pb.GroupEvent, "reason" | "members" | "moved" | "idleMs">>;

/** Adds an event to the group's history: which member joined or left, and why partitions moved. */
export function writeGroupEvent(
  entry: PendingEntry,
  groupId: string,
  kind: pb.GroupEvent_Kind,
  member: pb.GroupMemberRecord | null,
  details: Details = {},
): void {
  const group = entry.state.groups.get(groupId);
  if (!group) return;
  const event: pb.GroupEvent = {
    number: group.history.lastNumber + 1,
    timeMs: entry.decidedAtMs,
    kind,
    generation: group.record.generation,
    memberId: member?.memberId ?? "",
    instanceId: member?.instanceId,
    clientId: member?.clientId ?? "",
    // Kafka's tools expect a slash before a member's address. The history is for people, so the slash is removed.
    clientHost: (member?.clientHost ?? "").replace(/^\//, ""),
    members: 0,
    moved: 0,
    // The partitions of a member that timed out went unread for its whole session timeout.
    idleMs: kind === TIMED_OUT ? (member?.sessionTimeoutMs ?? 0) : 0,
    ...details,
    reason: (details.reason ?? "").slice(0, MAX_REASON_LENGTH),
  };
  entry.write({ case: "groupEvent", value: { group: groupId, event } });
}

/** Records in the group's history that a rebalance is complete: every member has its partitions.
 * @param moved how many partitions have another owner than before; by default the sum of `moved` in the events since the last rebalance */
export function writeRebalanced(entry: PendingEntry, groupId: string, moved?: number): void {
  const group = entry.state.groups.get(groupId);
  if (!group) return;
  const events = [...group.history.after(0)];
  const causes = events.slice(events.findLastIndex(({ kind }) => kind === REBALANCED) + 1);
  // Without an event since the last rebalance, a member has only confirmed its assignment, which is not a rebalance.
  if (moved === undefined && causes.length === 0) return;
  // Find the time at which the first partition stopped being read. An event's `idleMs` is how long partitions had already been unread when
  // it happened.
  const sinceMs = Math.min(
    entry.decidedAtMs,
    ...causes.filter(({ kind }) => !kindsWithoutIdleTime.has(kind)).map(({ timeMs, idleMs }) => timeMs - idleMs),
  );
  writeGroupEvent(entry, groupId, REBALANCED, null, {
    members: group.members.size,
    moved: moved ?? causes.reduce((sum, cause) => sum + cause.moved, 0),
    idleMs: Math.max(0, entry.decidedAtMs - sinceMs),
  });
}

/** Formats a duration: 45 000 ms becomes "45 s". */
export function formatSeconds(ms: number): string {
  return `${ms / 1000} s`;
}

/** Returns the events in a group's history.
 * @throws ProtocolError GROUP_ID_NOT_FOUND */
export function groupHistory({ entry: { state } }: Context, { group: id }: pb.GroupHistoryCall): pb.GroupHistoryAnswer {
  const group = state.groups.get(id);
  // A group that has only committed offsets exists too, with an empty history.
  if (!group && !state.offsets.ofGroup(id)) throw unknownGroup(id);
  return { events: [...(group?.history.after(0) ?? [])] };
}
