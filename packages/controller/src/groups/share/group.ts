import { pb, ProtocolError } from "@ottla/protocol";
import { checkGroupConfig } from "@ottla/settings";
import type { Context } from "../../commands/context.ts";
import { writeInitialSettings } from "../../configs/initial-group-settings.ts";
import type { PendingEntry } from "../../state/pending-entry.ts";
import { requireRoomForShareGroup } from "../limits.ts";

/** The protocol type of share groups, as in Kafka. */
const SHARE_PROTOCOL = "share";
/** Limit on the settings that the first member may set for a new group. */
const MAX_INITIAL_CONFIGS = 20;

/** @throws ProtocolError GROUP_ID_NOT_FOUND */
export function requireShareGroup({ state }: PendingEntry, group: string): void {
  const record = state.groups.get(group)?.record;
  if (record?.type === pb.GroupType.SHARE) return;
  const why = record ? "that id belongs to a consumer group" : "nobody has joined it yet";
  throw new ProtocolError("GROUP_ID_NOT_FOUND", `There is no share group "${group}": ${why}`);
}

/** Whether there is such a share group.
 * @throws ProtocolError GROUP_ID_NOT_FOUND for a group of another type */
export function shareGroupExists({ state }: PendingEntry, group: string): boolean {
  const found = state.groups.get(group)?.record;
  const isOtherType = found ? found.type !== pb.GroupType.SHARE : state.offsets.ofGroup(group) !== undefined;
  if (!isOtherType) return found !== undefined;
  throw new ProtocolError(
    "GROUP_ID_NOT_FOUND",
    `"${group}" is a consumer group, not a share group: choose another group id, or delete that group`,
  );
}

/** Creates a share group, with the settings that its first member sends.
 * @throws ProtocolError GROUP_MAX_SIZE_REACHED, INVALID_REQUEST, INVALID_CONFIG */
export function createShareGroup(
  context: Context,
  { group, topics, initialConfigs }: Pick<pb.ShareHeartbeatCall, "group" | "topics" | "initialConfigs">,
): void {
  const { entry } = context;
  requireRoomForShareGroup(context, group, topics);
  if (initialConfigs.length > MAX_INITIAL_CONFIGS)
    throw new ProtocolError(
      "INVALID_REQUEST",
      `A new share group accepts at most ${MAX_INITIAL_CONFIGS} settings, not ${initialConfigs.length}`,
    );
  const settings = new Map<string, string>();
  for (const { name, value } of initialConfigs) {
    if (!name.startsWith("share.") || value === undefined)
      throw new ProtocolError(
        "INVALID_REQUEST",
        `A member cannot set "${name}" of share group "${group}": only settings that begin with "share." are allowed`,
      );
    checkGroupConfig(name, value);
    settings.set(name, value);
  }
  writeInitialSettings(entry, group, settings);
  const value = pb.GroupRecord.create({ group, protocolType: SHARE_PROTOCOL, changedMs: entry.decidedAtMs, type: pb.GroupType.SHARE });
  entry.write({ case: "group", value });
}
