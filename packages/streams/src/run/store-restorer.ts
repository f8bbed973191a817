import { type Admin, ProtocolError, type TopicPartition } from "@ottla/client";
import type { Clock } from "@ottla/host";
import { storePartitionId, type StorePartition, type ChangelogPosition, type LocalState } from "../state/state.ts";
import type { Write } from "../state/store.ts";
import { LostHistoryError } from "./lost-history.ts";
import type { Changelog } from "../topics/layout.ts";

/** Kafka's default of `delete.retention.ms`. */
const DEFAULT_TOMBSTONE_RETENTION_MS = 86_400_000;

interface StoreRestorerOptions {
  readonly clock: Clock;
  /** The state stores of this process. */
  readonly state: LocalState;
  readonly part: StorePartition;
  readonly changelog: Pick<Changelog, "name" | "id" | "cluster" | "tombstoneRetentionMs">;
  /** @internal */
  readonly admin: Pick<Admin, "hasHistory">;
  readonly signal: AbortSignal;
}

type History = NonNullable<ChangelogPosition["history"]> & { readonly mayBeEmptyEpoch?: boolean };

interface ChangelogRecord {
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly offset: number;
  readonly leaderEpoch: number;
}

/**
 * The most recently started restorer of each store partition. It fences older ones: if the group revokes a partition and assigns it again,
 * an older one may still be reading, and would overwrite newer state.
 */
const latestRestorers = new WeakMap<LocalState, Map<string, StoreRestorer>>();

/** Restores one partition of a store from its changelog: before its task runs here, or as a standby for the process that runs the task. */
export class StoreRestorer {
  readonly part: StorePartition;
  readonly changelog: StoreRestorerOptions["changelog"];
  /** The next offset to read. */
  offset = 0;
  /** The end offset of the changelog when {@link begin} was called. */
  end = 0;
  /** Whether records of the changelog are on their way. */
  isReceiving = (): boolean => false;
  /** Whether the state may have missed tombstones. The positions that are stored from then on make the next {@link begin} clear it. */
  isOutdated = false;
  readonly #clock: Clock;
  readonly #state: LocalState;
  readonly #admin: StoreRestorerOptions["admin"];
  readonly #signal: AbortSignal;
  #history = { leaderEpoch: -1, endOffset: 0 };
  /** The time that positions before {@link end} carry. The tombstones that the state has yet to apply may be as old as this. */
  #behindSinceMs = 0;
  /** Whether {@link begin} found a local state that had once caught up with its changelog. */
  #wasComplete = false;

  constructor(options: StoreRestorerOptions) {
    const { clock, state, part, changelog, admin, signal } = options;
    this.#admin = admin;
    this.#signal = signal;
    this.#clock = clock;
    this.#state = state;
    this.part = part;
    this.changelog = changelog;
  }

  /** The partition of the changelog that is read. */
  get source(): TopicPartition {
    return { topic: this.changelog.name, partition: this.part.partition };
  }

  /**
   * Continues from the local state if it is recent and from the same history of the same changelog; otherwise clears it and starts at
   * offset 0.
   * @param latest the end offset of the changelog, and its current leader epoch
   */
  async begin({ offset: end, leaderEpoch }: { readonly offset: number; readonly leaderEpoch: number }): Promise<void> {
    const restorers = latestRestorers.get(this.#state) ?? new Map<string, StoreRestorer>();
    latestRestorers.set(this.#state, restorers.set(storePartitionId(this.part), this));
    const localPosition = this.#state.positionOf(this.part);
    const isRecent = localPosition !== null && this.#isRecent(localPosition.writtenMs);
    const { id, cluster } = this.changelog;
    const isSameLog = localPosition?.changelog === id && (localPosition.cluster ?? cluster) === cluster;
    const fits = isRecent && isSameLog && localPosition.offset > 0 && localPosition.offset <= end;
    // If the changelog lacks the state's epoch, that was either empty or lost. A restore is right in both cases.
    const isUsable = fits && (await this.#survives(localPosition.history, leaderEpoch));
    this.#throwIfFenced();
    this.#history = { leaderEpoch, endOffset: isUsable ? (localPosition.history?.endOffset ?? 0) : 0 };
    if (localPosition !== null && !isUsable) await this.#state.clear(this.part);
    this.offset = isUsable ? localPosition.offset : 0;
    this.end = end;
    this.isOutdated = false;
    // The history of an unfinished restore reaches to the end of the changelog. Otherwise it reaches only to the marker of the last record.
    this.#wasComplete = isUsable && this.#history.endOffset <= this.offset + 1;
    this.#behindSinceMs = isUsable ? localPosition.writtenMs : this.#clock.wallMs();
    // A restore from offset 0: the state learns how far it will go, so that it can choose a layout for a large store. The records follow in
    // `applyRecords`.
    if (!isUsable) await this.#state.prepareRestore(this.part, this.#positionAt(0), end);
  }

  /** Called when compaction has removed tombstones that were not read.
   * @returns whether the state may have their keys. It has not while it is in a first pass that began recently. */
  onTombstonesRemoved(): boolean {
    this.isOutdated = this.#wasComplete || this.offset >= this.end || !this.#isRecent(this.#behindSinceMs);
    return this.isOutdated;
  }

  /** Applies records of the changelog.
   * @throws LostHistoryError; the errors of {@link advanceTo} */
  async applyRecords(records: readonly ChangelogRecord[]): Promise<void> {
    const last = records.at(-1);
    if (last === undefined) return;
    const { leaderEpoch, endOffset } = this.#history;
    // The consumer itself notices the loss of an epoch from which it has read.
    const applied = { leaderEpoch, endOffset: this.offset, mayBeEmptyEpoch: true };
    if (last.leaderEpoch > leaderEpoch && !(await this.#survives(applied, last.leaderEpoch))) throw new LostHistoryError(this.source);
    // The marker that commits these records comes after the last one, perhaps as late as the end of the changelog.
    this.#history = {
      leaderEpoch: Math.max(leaderEpoch, last.leaderEpoch),
      endOffset: Math.max(endOffset, last.offset + 2, this.end),
    };
    const writes: Write[] = [];
    for (const { key, value } of records) if (key !== null) writes.push({ key, value });
    await this.#write(writes, last.offset + 1);
  }

  /**
   * Stores the position, after offsets that have no records to apply.
   * @throws ProtocolError UNKNOWN_MEMBER_ID (as for a member that has lost its partitions) if a newer restorer of this store partition has
   *   begun
   */
  async advanceTo(nextOffset: number): Promise<void> {
    this.#history = { ...this.#history, endOffset: Math.max(this.#history.endOffset, nextOffset) };
    await this.#write([], nextOffset);
  }

  /** Compaction removes old tombstones from the changelog, so a state that is not recent could miss deletions. */
  #isRecent(timeMs: number): boolean {
    return this.#clock.wallMs() - timeMs < (this.changelog.tombstoneRetentionMs ?? DEFAULT_TOMBSTONE_RETENTION_MS) / 2;
  }

  /** Whether the changelog, which has reached `leaderEpoch`, still has this history. Records are lost only between two epochs. */
  async #survives(history: History | undefined, leaderEpoch: number): Promise<boolean> {
    if (history === undefined || history.endOffset === 0 || history.leaderEpoch === leaderEpoch) return true;
    return await this.#admin.hasHistory({ ...this.source, ...history }, { signal: this.#signal });
  }

  async #write(writes: readonly Write[], nextOffset: number): Promise<void> {
    this.#throwIfFenced();
    await this.#state.write([{ ...this.part, writes, position: this.#positionAt(nextOffset) }]);
    this.offset = nextOffset;
  }

  #throwIfFenced(): void {
    if (latestRestorers.get(this.#state)?.get(storePartitionId(this.part)) !== this)
      throw new ProtocolError(
        "UNKNOWN_MEMBER_ID",
        `A newer restore of ${storePartitionId(this.part)} has started: the group revoked its partition from this process and then assigned it again`,
      );
  }

  #positionAt(offset: number): ChangelogPosition {
    const writtenMs = offset < this.end ? this.#behindSinceMs : this.#clock.wallMs();
    return {
      changelog: this.changelog.id,
      cluster: this.changelog.cluster,
      offset,
      writtenMs: this.isOutdated ? 0 : writtenMs,
      history: this.#history,
    };
  }
}
