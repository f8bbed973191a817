import { type FactChange, type FactKey, type FactHandlers, sortableNumber } from "@ottla/metadata";
import { type pb, type Uuid, uuidFromBytes } from "@ottla/protocol";
import type { State } from "./state.ts";

// The controller's state consists of facts: a fact is the latest metadata record stored under a key. The prefix of a key ("8/" in this
// file) only determines where this kind of fact sorts among the other kinds.

/** The progress of a share group in one partition: every record below `record.end` is finished, except those listed in `blocks`. */
export interface PartitionProgress {
  readonly record: pb.ShareProgressRecord | null;
  /** The unfinished records, by block number. A block covers 1024 consecutive offsets. */
  readonly blocks: ReadonlyMap<number, pb.ShareBlockRecord>;
}

interface MutableProgress extends PartitionProgress {
  record: pb.ShareProgressRecord | null;
  readonly blocks: Map<number, pb.ShareBlockRecord>;
}

type GroupPartition = Pick<pb.ShareProgressRecord, "group" | "topicId" | "partition">;

/** This many runs of unfinished records take as much memory as the progress of a group in one partition. */
const RUNS_PER_ENTRY = 16;

/** The progress of all share groups, by group and partition. */
export class ShareProgress {
  readonly #byGroup = new Map<string, Map<string, MutableProgress>>();
  #entryCount = 0;

  /** The size of all progress, in entries that each take about 1 kB. */
  get entryCount(): number {
    return this.#entryCount;
  }

  get({ group, topicId, partition }: GroupPartition): PartitionProgress | undefined {
    return this.#byGroup.get(group)?.get(partitionKey(uuidFromBytes(topicId), partition));
  }

  /** The group's progress in each partition; undefined if it has none in any partition. */
  ofGroup(group: string): Iterable<PartitionProgress> | undefined {
    return this.#byGroup.get(group)?.values();
  }

  /** The groups that have progress in a partition. */
  *groupsIn(topicId: Uuid, partition: number): Iterable<string> {
    const key = partitionKey(topicId, partition);
    for (const [group, partitions] of this.#byGroup) if (partitions.has(key)) yield group;
  }

  /** The topics in which any group has progress. */
  topicIds(): Set<Uuid> {
    const ids = new Set<Uuid>();
    for (const partitions of this.#byGroup.values())
      for (const { record } of partitions.values()) if (record) ids.add(uuidFromBytes(record.topicId));
    return ids;
  }

  /** The keys under which the controller's state stores a group's progress in one partition. */
  *keysOf(groupPartition: GroupPartition): Iterable<FactKey> {
    const { record, blocks } = this.get(groupPartition) ?? {};
    if (record) yield progressKey(record);
    for (const block of blocks?.values() ?? []) yield blockKey(block);
  }

  /** The progress of all groups in a topic. */
  *ofTopic(topicId: Uuid): Iterable<PartitionProgress> {
    for (const partitions of this.#byGroup.values()) for (const [key, progress] of partitions) if (key.startsWith(topicId)) yield progress;
  }

  /** The keys under which the controller's state stores the progress of all groups in a topic. */
  *keysOfTopic(topicId: Uuid): Iterable<FactKey> {
    for (const { record, blocks } of this.ofTopic(topicId)) {
      if (record) yield progressKey(record);
      for (const block of blocks.values()) yield blockKey(block);
    }
  }

  /** Stores or removes a progress record. */
  changeProgress({ value, before, after }: FactChange<pb.ShareProgressRecord>): void {
    this.#entryCount += (after ? 1 : 0) - (before ? 1 : 0);
    this.#change(value, (progress) => (progress.record = after));
  }

  changeBlock({ value, before, after }: FactChange<pb.ShareBlockRecord>): void {
    this.#entryCount += entriesOf(after) - entriesOf(before);
    this.#change(value, ({ blocks }) => {
      if (after) blocks.set(value.block, after);
      else blocks.delete(value.block);
    });
  }

  #change({ group, topicId, partition }: GroupPartition, change: (progress: MutableProgress) => void): void {
    let partitions = this.#byGroup.get(group);
    if (!partitions) this.#byGroup.set(group, (partitions = new Map()));
    const key = partitionKey(uuidFromBytes(topicId), partition);
    const progress = partitions.get(key) ?? { record: null, blocks: new Map() };
    change(progress);
    if (progress.record || progress.blocks.size > 0) partitions.set(key, progress);
    else partitions.delete(key);
    if (partitions.size === 0) this.#byGroup.delete(group);
  }
}

function entriesOf(block: pb.ShareBlockRecord | null): number {
  return block ? Math.ceil(block.starts.length / RUNS_PER_ENTRY) : 0;
}

function partitionKey(topicId: Uuid, partition: number): string {
  return `${topicId}/${partition}`;
}

function progressKey({ group, topicId, partition }: GroupPartition): FactKey {
  return `8/share-progress/${uuidFromBytes(topicId)}/${sortableNumber(partition)}/${group}`;
}

/** A group id may contain any character, even the separator, so the key includes its length. */
function blockKey({ group, topicId, partition, block }: GroupPartition & Pick<pb.ShareBlockRecord, "block">): FactKey {
  return `8/share-block/${uuidFromBytes(topicId)}/${sortableNumber(partition)}/${group.length}/${group}/${sortableNumber(block)}`;
}

/** How share group records change the state: the key that each one sets, or the keys that it removes. */
export const shareFacts: FactHandlers<State, "shareProgress" | "shareBlock" | "removeShareProgress"> = {
  shareProgress: { key: progressKey, updateTables: (change, { shareProgress }) => shareProgress.changeProgress(change) },
  shareBlock: {
    key: blockKey,
    // Without a run of unfinished records, return null, which removes the block.
    next: (_, block) => (block.starts.length === 0 ? null : block),
    updateTables: (change, { shareProgress }) => shareProgress.changeBlock(change),
  },
  removeShareProgress: (record, { shareProgress }) => [...shareProgress.keysOf(record)],
};
