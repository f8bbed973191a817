import { ProtocolError, type pb } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import type { RestoreCheck } from "../../connection/restore-check.ts";
import type { Partition } from "../partitions/partition.ts";

interface OffsetRollbackOptions {
  readonly cluster: Cluster;
  readonly group: string;
  readonly partitions: () => readonly Partition[];
  readonly fetch: (partitions: readonly Partition[], limits: CallLimits) => Promise<ReadonlyMap<Partition, pb.FetchedOffset>>;
}

/**
 * Notices that the committed offsets of a group member have gone back, as they do when the cluster is restored from a backup. Whatever the
 * member has written to the cluster since then is lost too, so it must continue from the group's offsets, even where the logs that it reads
 * have lost nothing. A consumer that is no member only logs it, because others may commit for its partitions.
 */
export class OffsetRollback implements RestoreCheck {
  isMember = false;
  readonly #options: OffsetRollbackOptions;
  /** The metadata's `invalidationCount` at the last successful check. */
  #checkedAt: number;

  constructor(options: OffsetRollbackOptions) {
    this.#options = options;
    this.#checkedAt = options.cluster.metadata.invalidationCount;
  }

  /** Compares the group's offsets with those that the member has committed, if the cluster may have restarted since the last check.
   * @throws ProtocolError FENCED_MEMBER_EPOCH if they have gone back, which makes the member drop its partitions and join again */
  async check(limits: CallLimits): Promise<void> {
    if (!this.isDue) return;
    const { cluster, group, fetch } = this.#options;
    // Commits go on meanwhile, so only what holds both before and after the request is certain.
    const before = new Map(this.#partitionsToCheck().map((partition) => [partition, partition.offsets.lowest]));
    for (const [partition, { offset, pending }] of await fetch([...before.keys()], limits)) {
      if (partition.revokedSignal.aborted || (pending && cluster.traits.confirmsCommitBeforeMarkers)) continue;
      const expected = Math.min(before.get(partition) ?? -1, partition.offsets.lowest);
      // A missing offset proves nothing: it is deleted with its topic.
      if (offset < 0 || offset >= expected) continue;
      const text = `Group "${group}" has offset ${offset} for ${partition.label}, although ${expected} was committed, as after a restore from a backup`;
      if (this.isMember) throw new ProtocolError("FENCED_MEMBER_EPOCH", text);
      partition.apply({ kind: "rolledBack", offset });
      cluster.logger.error(
        { group, topic: partition.topic.name, partition: partition.partition, offset },
        `${text} or a commit of another consumer. This consumer keeps its position; if a restore has lost its results, seek to offset ${offset}`,
      );
    }
    this.#checkedAt = cluster.metadata.invalidationCount;
  }

  get isDue(): boolean {
    return this.#checkedAt !== this.#options.cluster.metadata.invalidationCount && this.#partitionsToCheck().length > 0;
  }

  #partitionsToCheck(): Partition[] {
    return this.#options.partitions().filter(({ offsets, revokedSignal }) => offsets.lowest >= 0 && !revokedSignal.aborted);
  }
}
