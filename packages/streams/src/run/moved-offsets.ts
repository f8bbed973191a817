import { type GroupOffset, OptionError } from "@ottla/client";
import { ottlaCommand, streamStateOf } from "@ottla/protocol";
import { partitionName } from "../task/input.ts";
import type { ProcessParts } from "../task/process-parts.ts";
import { membersOf } from "../topics/members.ts";
import { SavedOffsets } from "./saved-offsets.ts";
import { warnUser } from "./warnings.ts";

/**
 * Looks for offsets that another tool has committed for a program whose state would count records twice. Ottla refuses to move such
 * offsets back, but Kafka's tools on Kafka do not. Only a saved copy of the offsets tells in which direction they were moved.
 * @param committed the offsets of the group
 * @throws OptionError if an offset was moved back
 */
export async function checkMovedOffsets(
  options: Pick<ProcessParts, "ottla" | "clock" | "logger" | "layout" | "id">,
  committed: readonly GroupOffset[],
): Promise<void> {
  const { ottla, logger, layout, id } = options;
  const moved = committed.filter(({ topic, metadata }) => layout.inputs.has(topic) && streamStateOf(metadata) === null);
  // A tool cannot commit for a group with members. So in such a group, either a process of release 0.1.0 has committed these offsets, or
  // a running member has checked them at its own start.
  if (moved.length === 0 || (await membersOf(ottla, id)).length !== 0) return;
  const recompute = `To compute everything again, run ${ottlaCommand("streams reset", [id])}`;
  const saved = layout.savesOffsets ? await new SavedOffsets(options).findProven(moved) : [];
  const unknown: string[] = [];
  for (const each of moved) {
    const name = partitionName(each);
    const former = saved.find((other) => partitionName(other) === name)?.offset;
    if (former === undefined) unknown.push(name);
    else if (each.offset < former)
      throw new OptionError(
        "id",
        `Cannot continue program "${id}": its offset of ${name} was moved back from ${former} to ${each.offset}, so its state would count those records twice. ${recompute}. Otherwise set the offset to ${former} again`,
      );
  }
  if (unknown.length === 0) return;
  const what = `the offsets of ${unknown.join(", ")} were set by another tool or version`;
  warnUser(logger, id, {}, `${what}. If they were moved back, the program's state counts those records twice. ${recompute}`);
}
