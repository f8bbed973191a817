// Decisions write the records of metadata.version 17. While the cluster runs level 16, its controllers may be of a release that would stop
// at a new record type, or drop a new field and so get another digest. This file gives those records their earlier forms.
// Blocks of share groups get theirs from `encodeShareBlock`, because brokers send them to those controllers too.
import { groupConfigAtLevel16, initialSettingsAtLevel16 } from "@ottla/metadata";
import { needsLevel16Forms, pb, shareMembersAtLevel16, shareMembersFromLevel16, shareProgressAtLevel16 } from "@ottla/protocol";
import { metadataVersionOf } from "../cluster/metadata-version.ts";
import type { State } from "./state.ts";

type AnyRecord = pb.MetadataRecord["record"];

/** The record in the form that the cluster's level allows. */
export function storedForm(state: State, record: AnyRecord): AnyRecord {
  if (!needsLevel16Forms(metadataVersionOf(state))) return record;
  switch (record.case) {
    case "config":
      return { case: "config", value: groupConfigAtLevel16(record.value) };
    case "initialSettings":
      return { case: "config", value: initialSettingsAtLevel16(state, record.value.group, record.value.changedMs) };
    case "removeInitialSettings":
      return { case: "config", value: initialSettingsAtLevel16(state, record.value.group, undefined) };
    case "partition":
      return { case: "partition", value: partitionAtLevel16(record.value) };
    case "group":
      return { case: "group", value: groupAtLevel16(record.value) };
    case "shareProgress":
      return { case: "shareProgress", value: shareProgressAtLevel16(record.value) };
    default:
      return record;
  }
}

function partitionAtLevel16(record: pb.PartitionRecord): pb.PartitionRecord {
  const reports = record.reports.map((report) => ({ ...report, isReplaced: false }));
  return { ...record, reports, placedBy: pb.PlacedBy.UNKNOWN_PLACER, guardedSinceEpoch: undefined, isUnconfirmed: false, guarded: [] };
}

/** Up to level 16 `leader` has the ids of a share group's members as JSON. */
function groupAtLevel16(record: pb.GroupRecord): pb.GroupRecord {
  const { shareMembers } = record;
  if (!shareMembers) return record;
  return { ...record, leader: JSON.stringify(shareMembersAtLevel16(shareMembers)), shareMembers: undefined };
}

/** The members that a share group's record lists, in the form of any level; undefined if it has none. */
export function shareMembersOf({ type, leader, shareMembers }: pb.GroupRecord): pb.ShareMemberList | undefined {
  if (type !== pb.GroupType.SHARE || leader === "") return shareMembers;
  return shareMembersFromLevel16(JSON.parse(leader) as string[]);
}
