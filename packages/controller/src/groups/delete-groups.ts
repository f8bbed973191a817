import { pb, ProtocolError } from "@ottla/protocol";
import { groupLimits } from "@ottla/settings";
import type { Context } from "../commands/context.ts";
import { outcomeOf } from "../commands/outcome.ts";
import { dropSettingsOfDeletedGroups } from "../configs/initial-group-settings.ts";
import { checkGroupId } from "./group-id.ts";
import { requireNoShareMembers } from "./share/stored-members.ts";
import { removeOffsets } from "./write-offsets.ts";
import { forgetPendingOffsetsOf, hasPendingOffsets } from "../transactions/pending-offsets.ts";

/** Deletes groups without members, together with all their committed offsets. The removals are written to the pending entry. */
export function deleteGroups({ entry, config, allowEmptyGroup, shareMembers }: Context, call: pb.DeleteGroupsCall): pb.DeleteGroupsAnswer {
  const shareGroups: string[] = [];
  const groups = call.groups.map((group) => ({
    group,
    // `outcomeOf` turns a ProtocolError into the error code and message of this group alone.
    ...outcomeOf(() => {
      checkGroupId(group, allowEmptyGroup);
      const offsets = entry.state.offsets.ofGroup(group);
      const existing = entry.state.groups.get(group);
      if (!offsets && !existing && !hasPendingOffsets(entry.state, group)) throw unknownGroup(group);
      requireNoShareMembers(shareMembers, group, `delete group "${group}"`);
      const members = existing?.members.size ?? 0;
      if (members > 0)
        throw new ProtocolError("NON_EMPTY_GROUP", `Cannot delete group "${group}": it has ${members} members; stop them first`);
      // A share group has a metadata record for each partition, with its progress there.
      for (const { record } of [...(entry.state.shareProgress.ofGroup(group) ?? [])])
        if (record) entry.write({ case: "removeShareProgress", value: record });
      for (const topic of [...entry.state.shareSubscriptions.of(group).keys()])
        entry.write({ case: "removeShareSubscription", value: { group, topic } });
      if (existing?.record.type === pb.GroupType.SHARE) shareGroups.push(group);
      if (existing) entry.write({ case: "removeGroup", value: { group } });
      removeOffsets(entry, [...(offsets ?? [])]);
      forgetPendingOffsetsOf(entry, group);
    }),
  }));
  if (shareGroups.length > 0) dropSettingsOfDeletedGroups(entry, shareGroups, groupLimits(config).deletedGroupSettings);
  return { groups };
}

export function unknownGroup(group: string): ProtocolError {
  return new ProtocolError("GROUP_ID_NOT_FOUND", `There is no group "${group}": it has no members and no committed offsets`);
}
