import { partitionOfKey } from "@ottla/protocol";
import type { Stage } from "../program/plan.ts";
import type { Stores } from "../program/step.ts";
import { ElsewhereError } from "../errors.ts";
import { queryEntries, type Entry, type TableQuery } from "./entries.ts";
import type { NamedTable } from "./tables.ts";

/** The view that queries have of the tasks that run in this process. */
export interface LocalTasks {
  /** The topics that a stage (sub-topology) reads. */
  topicsOf(stage: Stage): readonly StageTopic[];
  /** The state of a stage as of the last commit, by partition. */
  storesOf(stage: Stage): ReadonlyMap<number, Stores>;
}

export interface StageTopic {
  readonly name: string;
  readonly partitions: number;
  /** Whether it is an internal topic, which the program itself writes. */
  readonly isInternal: boolean;
}

/** Reads a table in this process only.
 * @throws ElsewhereError if another process has the key, or may have it */
export async function* queryLocally(table: NamedTable, query: TableQuery, local: LocalTasks): AsyncGenerator<Entry> {
  const stores = local.storesOf(table.stage);
  const topics = local.topicsOf(table.stage);
  // A caller that wants one value stops at the first entry, so the partition that most likely has the key comes first.
  const keyPartition = query.key === null ? null : partitionOf(query.key, topics);
  let isFound = false;
  for (const partitionStores of startingWith(keyPartition, stores))
    for await (const entry of queryEntries(table.table, partitionStores, query)) {
      isFound = true;
      yield entry;
    }
  if (isFound || keyPartition === null) return;
  // The key was not found here. That proves its absence only if this process has every partition in which the key can be.
  const possiblePartitions = isPartitionedByKey(table, topics) ? [keyPartition] : [keyPartition, ...Array(partitionCount(topics)).keys()];
  const missing = possiblePartitions.find((partition) => !stores.has(partition));
  if (missing !== undefined) throw new ElsewhereError(table.name, missing);
}

function* startingWith(first: number | null, stores: ReadonlyMap<number, Stores>): Generator<Stores> {
  const ofFirst = first === null ? undefined : stores.get(first);
  if (ofFirst !== undefined) yield ofFirst;
  for (const [partition, each] of stores) if (partition !== first) yield each;
}

/**
 * Whether a key can only be in the partition that {@link partitionOf} returns. That is not so in two cases: the producers of an external
 * topic may use another partitioner, and a table computed from a stream of windowed results is partitioned by the keys without their
 * windows.
 */
export function isPartitionedByKey({ table: { internals: definition }, stage }: NamedTable, topics: readonly StageTopic[]): boolean {
  // Queries name a key without its window. Only a windowed table has a separate codec for that.
  const queryKeyCodec = definition.groupKeys ?? definition.keys;
  const sourceSteps = [...stage.sourceSteps.values()].flat();
  // If a source topic has another key codec, its records were partitioned by a different key.
  const hasSameKeyCodec = sourceSteps.every(({ reads: topic }) => topic?.key.name === queryKeyCodec.name);
  return hasSameKeyCodec && topics.every(({ isInternal }) => isInternal);
}

/** The partition that the default partitioner chooses for a key. */
export function partitionOf(key: Uint8Array, topics: readonly StageTopic[]): number {
  return partitionOfKey(key, partitionCount(topics));
}

export function partitionCount(topics: readonly StageTopic[]): number {
  return Math.max(...topics.map(({ partitions }) => partitions));
}
