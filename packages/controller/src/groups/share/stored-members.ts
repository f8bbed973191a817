// A newly elected controller must not take a share group for empty just because no heartbeat has arrived yet. So the ids of the members are
// stored in the group's record.

import { pb, ProtocolError } from "@ottla/protocol";
import { shareMembersOf } from "../../state/level-16.ts";
import type { PendingEntry } from "../../state/pending-entry.ts";
import type { State } from "../../state/state.ts";
import type { ShareMembers } from "./members.ts";

/** Beyond these limits no ids are stored, so that the members of a large group come and go without log entries. */
const MAX_LISTED = { members: 32, characters: 2000 };
/** A new controller expects such members for a whole session timeout. */
const UNLISTED: pb.ShareMemberList = { ids: [], hasUnlisted: true };

/** Call this when members have joined or left. */
export function storeMembers(entry: PendingEntry, members: ShareMembers, group: string): void {
  const record = entry.state.groups.get(group)?.record;
  if (record?.type !== pb.GroupType.SHARE) return;
  const shareMembers = listMembers(members, group);
  if (JSON.stringify(shareMembers) !== JSON.stringify(shareMembersOf(record)))
    entry.write({ case: "group", value: { ...record, leader: "", shareMembers } });
}

function listMembers(members: ShareMembers, group: string): pb.ShareMemberList | undefined {
  const expected = members.expectedIn(group);
  const count = members.countOf(group) + expected.ids.length;
  if (count > MAX_LISTED.members || expected.hasUnlisted) return UNLISTED;
  if (count === 0) return undefined;
  const ids = [...expected.ids, ...members.of(group).map(({ memberId }) => memberId)].sort();
  return JSON.stringify(ids).length > MAX_LISTED.characters ? UNLISTED : { ids, hasUnlisted: false };
}

/** Call this after an election, before the first decision. */
export function expectStoredMembers({ groups }: State, members: ShareMembers): void {
  for (const { record } of groups.all()) {
    const stored = shareMembersOf(record);
    if (stored) members.expect(record.group, stored);
  }
}

/** @param action such as `delete group "senders"`
 * @throws ProtocolError NON_EMPTY_GROUP */
export function requireNoShareMembers(members: ShareMembers, group: string, action: string): void {
  const count = members.countOf(group);
  if (count > 0) throw new ProtocolError("NON_EMPTY_GROUP", `Cannot ${action}: it has ${count} members; stop them first`);
  if (members.expectsAnyIn(group))
    throw new ProtocolError(
      "NON_EMPTY_GROUP",
      `Cannot ${action}: it had members before the last controller election, which may still be running; stop them, or try again when their sessions have timed out (share.session.timeout.ms)`,
    );
}
