// A newly elected controller must not take a share group for empty just because no heartbeat has arrived yet. So the ids of the members are
// stored in the group record's `leader`, which means nothing else in a share group, and which controllers of every release can replay.

import { pb, ProtocolError } from "@ottla/protocol";
import type { PendingEntry } from "../../state/pending-entry.ts";
import type { State } from "../../state/state.ts";
import type { ShareMembers } from "./members.ts";

/** Beyond these limits only {@link UNLISTED} is stored, so that the members of a large group come and go without log entries. */
const MAX_LISTED = { members: 32, characters: 2000 };
/** No member has the empty id, so a new controller expects it for a whole session timeout. */
const UNLISTED = JSON.stringify([""]);

/** Call this when members have joined or left. */
export function storeMembers(entry: PendingEntry, members: ShareMembers, group: string): void {
  const record = entry.state.groups.get(group)?.record;
  if (record?.type !== pb.GroupType.SHARE) return;
  const leader = formatMembers(members, group);
  if (leader !== record.leader) entry.write({ case: "group", value: { ...record, leader } });
}

function formatMembers(members: ShareMembers, group: string): string {
  const expected = members.expectedIn(group);
  const count = members.countOf(group) + expected.length;
  if (count === 0) return "";
  if (count > MAX_LISTED.members || expected.includes("")) return UNLISTED;
  const text = JSON.stringify([...expected, ...members.of(group).map(({ memberId }) => memberId)].sort());
  return text.length > MAX_LISTED.characters ? UNLISTED : text;
}

/** Call this after an election, before the first decision. */
export function expectStoredMembers({ groups }: State, members: ShareMembers): void {
  for (const { record } of groups.all())
    if (record.type === pb.GroupType.SHARE && record.leader !== "") members.expect(record.group, JSON.parse(record.leader) as string[]);
}

/** @param action such as `delete group "senders"`
 * @throws ProtocolError NON_EMPTY_GROUP */
export function requireNoShareMembers(members: ShareMembers, group: string, action: string): void {
  const count = members.countOf(group);
  if (count > 0) throw new ProtocolError("NON_EMPTY_GROUP", `Cannot ${action}: it has ${count} members; stop them first`);
  if (members.expectedIn(group).length > 0)
    throw new ProtocolError(
      "NON_EMPTY_GROUP",
      `Cannot ${action}: it had members before the last controller election, which may still be running; stop them, or try again when their sessions have timed out (share.session.timeout.ms)`,
    );
}
