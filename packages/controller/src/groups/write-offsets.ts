import { NO_OFFSET, pb, uuidFromBytes } from "@ottla/protocol";
import type { PendingEntry } from "../state/pending-entry.ts";
import { appendOffset, blockOf, emptyBlock } from "../state/offset-blocks.ts";

/** An offset with more characters of metadata gets a record of its own, so that the blocks of offsets stay small. */
const LONG_METADATA = 1024;

/**
 * Writes committed offsets. The state keeps an offset either in a block with those of neighbouring partitions (see offset-blocks.ts), or in
 * a record of its own, never in both. If a partition appears twice, the later offset wins. {@link NO_OFFSET} removes the partition's
 * committed offset.
 */
export function writeOffsets(entry: PendingEntry, offsets: readonly pb.OffsetRecord[]): void {
  for (const blockOffsets of byBlock(offsets)) {
    // `block` collects only the changes: offsets to set, and in `removed` the partitions to take out of the stored block.
    const block = emptyBlock(blockOffsets[0] as pb.OffsetRecord);
    for (const offset of lastPerPartition(blockOffsets)) {
      if (offset.offset === NO_OFFSET) {
        const wasOwnRecord = removeOwnRecord(entry, offset);
        const isInBlock = !wasOwnRecord && hasOffset(entry, offset);
        if (isInBlock) block.removed.push(offset.partition);
      } else if (offset.metadata.length > LONG_METADATA) {
        // The offset moves from its block into a record of its own.
        block.removed.push(offset.partition);
        entry.write({ case: "offset", value: offset });
      } else {
        appendOffset(block, offset);
        removeOwnRecord(entry, offset);
      }
    }
    if (block.partitions.length + block.removed.length > 0) entry.write({ case: "groupOffsets", value: block });
  }
}

function hasOffset({ state }: PendingEntry, { group, topicId, partition }: GroupPartition): boolean {
  return state.offsets.get(group, uuidFromBytes(topicId), partition) !== undefined;
}

/**
 * Writes an empty group record if the group has neither a record nor offsets and would otherwise vanish. As in Kafka, the group stays until
 * the next check for abandoned groups, so tools can still describe or delete it.
 */
export function ensureGroupExists(entry: PendingEntry, group: string): void {
  const { groups, offsets } = entry.state;
  if (groups.get(group) || offsets.ofGroup(group)) return;
  const record = {
    group,
    generation: 0,
    phase: pb.GroupRecord_Phase.EMPTY,
    protocolType: "",
    protocol: "",
    leader: "",
    shareMembers: undefined,
  };
  entry.write({ case: "group", value: { ...record, changedMs: entry.decidedAtMs, type: pb.GroupType.CLASSIC } });
}

export type GroupPartition = Pick<pb.OffsetRecord, "group" | "topicId" | "partition">;

export function removeOffsets(entry: PendingEntry, offsets: readonly GroupPartition[]): void {
  // As a side effect, this filter deletes the offsets that have a record of their own. The remaining ones are stored in blocks.
  const inBlocks = offsets.filter((offset) => !removeOwnRecord(entry, offset));
  for (const blockOffsets of byBlock(inBlocks)) {
    const removed = blockOffsets.map(({ partition }) => partition);
    entry.write({ case: "groupOffsets", value: { ...emptyBlock(blockOffsets[0] as GroupPartition), removed } });
  }
}

/** Removes an offset that has a record of its own.
 * @returns whether there was one */
function removeOwnRecord(entry: PendingEntry, key: GroupPartition): boolean {
  const hasOwnRecord = entry.state.offsets.hasOwnRecord(key);
  const { group, topicId, partition } = key;
  if (hasOwnRecord) entry.write({ case: "removeOffset", value: { group, topicId, partition } });
  return hasOwnRecord;
}

/** The last offset given for each partition, sorted by partition. */
function lastPerPartition(offsets: readonly pb.OffsetRecord[]): readonly pb.OffsetRecord[] {
  const isSortedAndUnique = offsets.every(({ partition }, at) => at === 0 || partition > (offsets[at - 1]?.partition ?? 0));
  if (isSortedAndUnique) return offsets;
  const latest = new Map(offsets.map((offset) => [offset.partition, offset]));
  return [...latest.values()].sort((one, other) => one.partition - other.partition);
}

/** Groups offsets by the blocks in which the state stores them. */
function byBlock<Offset extends GroupPartition>(offsets: readonly Offset[]): Iterable<Offset[]> {
  const blocks = new Map<string, Offset[]>();
  let last: Offset[] = [];
  for (const offset of offsets) {
    // Most offsets belong to the same block as the previous one, which saves building the block's id.
    const [before] = last;
    const isInLast =
      before?.topicId === offset.topicId && before.group === offset.group && blockOf(before.partition) === blockOf(offset.partition);
    if (isInLast) {
      last.push(offset);
      continue;
    }
    const id = `${blockOf(offset.partition)} ${uuidFromBytes(offset.topicId)} ${offset.group}`;
    last = blocks.get(id) ?? [];
    last.push(offset);
    blocks.set(id, last);
  }
  return blocks.values();
}
