import { METADATA_VERSION_WITH_STORE_CHECKS } from "@ottla/metadata";
import { type pb, ProtocolError, uuidFromBytes } from "@ottla/protocol";
import { formatRange, unionOf } from "@ottla/remote";
import { writeEvent } from "../cluster/events.ts";
import { requireMetadataVersion } from "../cluster/metadata-version.ts";
import type { Context } from "../commands/context.ts";
import { findPartition } from "../topics/find-topic.ts";
import { problem } from "./problems.ts";
import { writeSuspect } from "./remote-damage.ts";

/** An operator's decision about the backup. The work follows in the background. */
export function alterBackup(context: Context, { action }: pb.AlterBackupCall): pb.AlterBackupAnswer {
  const { entry, backup } = context;
  requireMetadataVersion(entry.state, METADATA_VERSION_WITH_STORE_CHECKS, "A backup can be repaired or taken over");
  if (action.case === undefined) throw new ProtocolError("INVALID_REQUEST", "Cannot alter the backup: the call names no action");
  if (action.case === "acceptLoss") return { givenUp: acceptLoss(context, action.value) };
  if (backup?.request(action.case) !== true)
    throw new ProtocolError(
      "INVALID_CONFIG",
      "Cannot alter the backup: the active controller has no remote.storage.url; give every node the same value, and restart them",
    );
  return { givenUp: [] };
}

function acceptLoss({ entry, backup }: Context, { topic: name, partition }: pb.AcceptBackupLoss): pb.BackupProblem[] {
  const { state } = entry;
  const topic = state.topics.byName(name);
  if (topic === undefined)
    throw new ProtocolError("UNKNOWN_TOPIC_OR_PARTITION", `Cannot give up records of "${name}": there is no such topic`);
  const partitions = partition === undefined ? topic.partitions : [findPartition(state, topic.idBytes, partition)];
  const givenUp = partitions.flatMap((record) => {
    const log = state.remoteLogs.get(uuidFromBytes(record.topicId), record.partition);
    if (log === undefined) return [];
    const ranges = unionOf(log.damage?.lost ?? [], backup?.missingInNewStore(log) ?? []);
    if (ranges.length === 0) return [];
    writeSuspect(entry, log, ranges, true);
    const text = `An operator gave up what is missing of ${name}-${record.partition} in the object store: ${ranges.map(formatRange).join(", ")}`;
    writeEvent(entry, "backup", { partition: record }, text);
    return ranges.map((offsets) => problem(`Gave up ${formatRange(offsets)}`, { topic: name, partition: record.partition, offsets }));
  });
  if (givenUp.length > 0) backup?.request("acceptLoss");
  return givenUp;
}
