import { ProtocolError, type pb } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../connection/cluster.ts";
import { type RestoreCheck, withRestoreCheck } from "../connection/restore-check.ts";
import type { Partition } from "./partition.ts";

type FetchOffsets = (partitions: readonly Partition[], limits: CallLimits) => Promise<ReadonlyMap<Partition, pb.FetchedOffset>>;

/**
 * Notices that the committed offsets of a group member have gone back, as they do when the cluster is restored from a backup. Whatever the
 * member has written to the cluster since then is lost too, so it must continue from the group's offsets, even where the logs that it reads
 * have lost nothing. A consumer that is no member only logs it, because others may commit for its partitions.
 */
export class OffsetRollback implements RestoreCheck {
  isMember = false;
  readonly #cluster: Cluster;
  readonly #group: string;
  readonly #fetchOffsets: FetchOffsets;
  /** The lowest offset that the group can have for each partition. */
  readonly #lowest = new Map<Partition, number>();
  /** The metadata's `invalidationCount` at the last successful check. */
  #checkedAt: number;

  constructor(cluster: Cluster, group: string, fetchOffsets: FetchOffsets) {
    this.#cluster = cluster;
    this.#group = group;
    this.#fetchOffsets = fetchOffsets;
    this.#checkedAt = cluster.metadata.invalidationCount;
  }

  /** Called when the group is known to have this offset. The partition is checked from then on, until it is revoked. */
  onCommitted(partition: Partition, offset: number): void {
    const { revokedSignal } = partition;
    if (revokedSignal.aborted) return;
    if (!this.#lowest.has(partition)) revokedSignal.addEventListener("abort", () => this.#lowest.delete(partition), { once: true });
    this.#lowest.set(partition, offset);
  }

  /** Called before a commit, which may lower the offset even if it seems to fail. */
  onCommitting(partition: Partition, offset: number): void {
    if (offset < (this.#lowest.get(partition) ?? -1)) this.#lowest.set(partition, offset);
  }

  /** Compares the group's offsets with those that the member has committed, if the cluster may have restarted since the last check.
   * @throws ProtocolError FENCED_MEMBER_EPOCH if they have gone back, which makes the member drop its partitions and join again */
  async check(limits: CallLimits): Promise<void> {
    if (!this.isDue) return;
    // Commits go on meanwhile, so only what holds both before and after the request is certain.
    const before = new Map(this.#lowest);
    for (const [partition, { offset, pending }] of await this.#fetchOffsets([...before.keys()], limits)) {
      if (pending && this.#cluster.traits.confirmsCommitBeforeMarkers) continue;
      const expected = Math.min(before.get(partition) ?? -1, this.#lowest.get(partition) ?? -1);
      // A missing offset proves nothing: it is deleted with its topic.
      if (offset < 0 || offset >= expected) continue;
      const text = `Group "${this.#group}" has offset ${offset} for ${partition.label}, although ${expected} was committed, as after a restore from a backup`;
      if (this.isMember) throw new ProtocolError("FENCED_MEMBER_EPOCH", text);
      this.#lowest.set(partition, offset);
      this.#cluster.logger.error(
        { group: this.#group, topic: partition.topic.name, partition: partition.partition, offset },
        `${text} or a commit of another consumer. This consumer keeps its position; if a restore has lost its results, seek to offset ${offset}`,
      );
    }
    this.#checkedAt = this.#cluster.metadata.invalidationCount;
  }

  /**
   * Runs a commit, with a {@link check} before each of its attempts: a commit that reached a restored cluster would overwrite the evidence.
   */
  guard<T>(limits: CallLimits, commit: (limits: CallLimits) => Promise<T>): Promise<T> {
    return withRestoreCheck(this.#cluster, this, limits, commit);
  }

  get isDue(): boolean {
    return this.#lowest.size > 0 && this.#checkedAt !== this.#cluster.metadata.invalidationCount;
  }
}
