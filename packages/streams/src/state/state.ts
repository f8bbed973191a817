import type { CommittedEntries, Write } from "./store.ts";

/** One partition of a state store. */
export interface StorePartition {
  readonly store: string;
  readonly partition: number;
}

/** Identifies the partition of a store, in memory and in the keys on disk. */
export function storePartitionId({ store, partition }: StorePartition): string {
  return `${store}/${partition}`;
}

/** How much of its changelog the local copy of a store partition contains. */
export interface ChangelogPosition {
  /** The topic id of the changelog. The offset means nothing in another cluster, or after the topic was deleted and created again. */
  readonly changelog: string;
  /** A mirror has the same topic id, and after a failover other records. Missing in positions of earlier versions. */
  readonly cluster?: string | undefined;
  /** The next offset to apply. */
  readonly offset: number;
  /** When the position was stored, in wall-clock time. During a restore, it stays the time of the state from which that began. */
  readonly writtenMs: number;
  /**
   * The changelog reached `endOffset` in this leader epoch, with the commit markers of everything applied. If it does not any more, the
   * cluster was restored from a backup, and the copy has changes that the cluster has lost. Missing in positions of earlier versions.
   */
  readonly history?: { readonly leaderEpoch: number; readonly endOffset: number };
}

export interface StorePartitionWrites extends StorePartition {
  readonly writes: readonly Write[];
  readonly position: ChangelogPosition;
}

/** The local copy of the stores of one process. It can always be restored from the changelogs in the cluster. */
export interface LocalState extends AsyncDisposable {
  /** Identifies the process in the program's consumer group. It is kept with the state, so that a restarted process has the same name. */
  readonly name: string;
  /** Called when another running process has the same name, because the state directory was copied. */
  rename(name: string): Promise<void>;
  /** Read access to the keys and values that {@link write} has stored for this partition. */
  committedEntries(part: StorePartition): CommittedEntries;
  /** null if there is no local copy of this partition. */
  positionOf(part: StorePartition): ChangelogPosition | null;
  /**
   * Called before an empty partition is restored from its changelog, from `position` to the offset `until`. The entries follow through
   * {@link write}.
   */
  prepareRestore(part: StorePartition, position: ChangelogPosition, until: number): Promise<void>;
  /** Applies committed changes and stores the new positions. */
  write(partitions: readonly StorePartitionWrites[]): Promise<void>;
  clear(part: StorePartition): Promise<void>;
}
