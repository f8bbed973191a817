import { errorFields, type pb, ProtocolError, uuidFromBytes } from "@ottla/protocol";
import type { Context } from "../commands/context.ts";
import { findPartition } from "../topics/find-topic.ts";
import { changeBackup } from "./commit.ts";
import { damageAfter, NO_DAMAGE } from "./remote-damage.ts";

/**
 * Commits what partition leaders report: their uploads (B7), the start offsets of their remote logs, and the damage that they have found.
 */
export function changeRemoteLogs(context: Context, command: pb.ChangeRemoteLogsCommand): pb.ChangeRemoteLogsReply {
  const outcomes = command.changes.map((change) => {
    try {
      changeRemoteLog(context, command, change);
      return { errorCode: 0, errorMessage: "" };
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      return errorFields(error);
    }
  });
  // The uploaded objects take up space in the store even if their changes were rejected, so their size is always counted.
  if (command.uploadedBytes > 0 && command.storeId === context.entry.state.backup?.storeId)
    changeBackup(context.entry, ({ storedBytes }) => ({ storedBytes: storedBytes + command.uploadedBytes }));
  return { outcomes };
}

function changeRemoteLog({ entry, nodeId, backup }: Context, command: pb.ChangeRemoteLogsCommand, change: pb.RemoteLogChange): void {
  const { state } = entry;
  const { topicId, partition, leader, leaderEpoch } = findPartition(state, change.topicId, change.partition);
  const refusal = (error: "FENCED_LEADER_EPOCH" | "INVALID_UPDATE_VERSION", why: string): ProtocolError =>
    new ProtocolError(error, `Cannot change the remote log of partition ${partition}: ${why}`);
  if (leader !== nodeId || leaderEpoch !== change.leaderEpoch)
    throw refusal("FENCED_LEADER_EPOCH", `broker ${nodeId} does not lead it in epoch ${change.leaderEpoch}`);
  const before = state.remoteLogs.get(uuidFromBytes(topicId), partition);
  if (state.backup === null) throw refusal("INVALID_UPDATE_VERSION", "the cluster has no object store");
  if (change.upload !== undefined) {
    if (command.storeId !== state.backup.storeId) throw refusal("INVALID_UPDATE_VERSION", "the upload went to a former object store");
    if (change.upload.version !== (before?.upload?.version ?? 0) + 1)
      throw refusal("INVALID_UPDATE_VERSION", "the upload does not build on the latest one");
    if (command.generation < state.backup.point) throw refusal("INVALID_UPDATE_VERSION", "its objects may have been collected as orphans");
    if (change.revivedPoint > 0 && change.revivedPoint < state.backup.floor)
      throw refusal("INVALID_UPDATE_VERSION", "the objects of its earlier manifest may have been collected");
    const why = backup?.whyRejectUpload(nodeId, command.generation, change) ?? null;
    if (why !== null) throw refusal("INVALID_UPDATE_VERSION", why);
  }
  const startOffset = change.resetsStart ? change.startOffset : Math.max(change.startOffset, before?.startOffset ?? 0);
  const value: pb.RemoteLogRecord = {
    topicId,
    partition,
    upload: change.upload ?? before?.upload,
    startOffset,
    tiered: change.tiered ?? before?.tiered ?? false,
    uploadEpoch: change.upload !== undefined ? leaderEpoch : (before?.uploadEpoch ?? 0),
    damage: damageAfter(before?.damage ?? NO_DAMAGE, change.damage, startOffset),
  };
  entry.write({ case: "remoteLog", value });
  // `revivedPoint` is set if the leader has replaced a lost manifest by the manifest of an earlier restore point. The partition then again
  // needs objects that the points since then do not refer to. When expired points are deleted, an older object survives only if the oldest
  // remaining point, the "floor", refers to it. So only a future point may become the next floor (B10).
  if (change.upload !== undefined && change.revivedPoint > 0) changeBackup(entry, ({ barrier }) => ({ minFloor: barrier + 1 }));
}
