import { formatRange, type pb, ProtocolError, uuidFromBytes } from "@ottla/protocol";
import { unionOf } from "@ottla/remote";
import { writeEvent } from "../cluster/events.ts";
import type { Context } from "../commands/context.ts";
import { problem } from "./problems.ts";
import { writeSuspect } from "./remote-damage.ts";

/** Handles an operator's request to repair the backup, take over the store, or accept a loss. The work is done after the response. */
export function alterBackup(
  context: Context,
  { repair, takeOver, takeOverWithLoss, acceptLoss: loss }: pb.AlterBackupCall,
): pb.AlterBackupAnswer {
  const { backup } = context;
  if ([repair, takeOver, takeOverWithLoss, loss].filter(Boolean).length !== 1)
    throw new ProtocolError(
      "INVALID_REQUEST",
      "Cannot alter the backup: set exactly one of repair, takeOver, takeOverWithLoss and acceptLoss",
    );
  if (loss !== undefined) return { givenUp: acceptLoss(context, loss) };
  if (backup?.request(repair ? "repair" : takeOver ? "takeOver" : "takeOverWithLoss") !== true)
    throw new ProtocolError(
      "INVALID_CONFIG",
      "Cannot alter the backup: the active controller has no remote.storage.url; give every node the same value, and restart them",
    );
  return { givenUp: [] };
}

function acceptLoss({ entry, backup }: Context, { topic: name, partition }: pb.AcceptBackupLoss): pb.BackupProblem[] {
  const { state } = entry;
  const topic = state.topics.byName(name);
  const partitions = topic?.partitions.filter((each) => each.partition === (partition ?? each.partition)) ?? [];
  // The error is not UNKNOWN_TOPIC_OR_PARTITION, because clients would retry that until their timeout.
  if (partitions.length === 0)
    throw new ProtocolError(
      "INVALID_TOPIC_EXCEPTION",
      `Cannot give up records of "${name}": ${topic === undefined ? "there is no such topic" : `it has no partition ${partition}`}`,
    );
  const givenUp = partitions.flatMap((record) => {
    const log = state.remoteLogs.get(uuidFromBytes(record.topicId), record.partition);
    if (log === undefined) return [];
    const ranges = unionOf(log.damage?.lost ?? [], backup?.missingInNewStore(log) ?? []);
    if (ranges.length === 0) return [];
    writeSuspect(entry, log, ranges, true);
    const text = `An operator gave up the records of ${name}-${record.partition} that are missing from the object store: ${ranges.map(formatRange).join(", ")}`;
    writeEvent(entry, "backup", { partition: record }, text);
    const about = { topic: name, partition: record.partition };
    return ranges.map((offsets) =>
      problem(`Gave up ${formatRange(offsets)}, except for records that the object store or the leader still has`, { ...about, offsets }),
    );
  });
  if (givenUp.length > 0) backup?.request("acceptLoss");
  return givenUp;
}
