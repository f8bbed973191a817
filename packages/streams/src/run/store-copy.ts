import { ProtocolError, type TopicPartition } from "@ottla/client";
import type { Clock } from "@ottla/host";
import { idOf, type StorePartition, type Position, type State } from "../state/state.ts";
import type { Write } from "../state/store.ts";
import { type Changelog, TOMBSTONE_RETENTION_MS } from "./layout.ts";

interface StoreCopyOptions {
  readonly clock: Clock;
  /** The local copies of all stores of this process. */
  readonly state: State;
  readonly part: StorePartition;
  readonly changelog: Changelog;
}

/** The most recently started copy of each store partition, used to fence older ones. If the group revokes a partition and assigns it again, an older copy may
 * still be reading, and would overwrite newer state. */
const latestCopies = new WeakMap<State, Map<string, StoreCopy>>();

/** Copies one partition of a store from its changelog: to restore it before its task runs here, or as a standby for the process that runs the task. */
export class StoreCopy {
  readonly part: StorePartition;
  readonly changelog: Changelog;
  /** The next offset to read. */
  offset = 0;
  /** The end offset of the changelog when {@link begin} was called. */
  end = 0;
  readonly #clock: Clock;
  readonly #state: State;

  constructor({ clock, state, part, changelog }: StoreCopyOptions) {
    this.#clock = clock;
    this.#state = state;
    this.part = part;
    this.changelog = changelog;
  }

  /** The partition of the changelog that is copied. */
  get source(): TopicPartition {
    return { topic: this.changelog.name, partition: this.part.partition };
  }

  /** Continues from the local state if it is recent and from the same changelog; otherwise clears it and starts at offset 0. */
  async begin(end: number): Promise<void> {
    const copies = latestCopies.get(this.#state) ?? new Map<string, StoreCopy>();
    latestCopies.set(this.#state, copies.set(idOf(this.part), this));
    const localPosition = this.#state.positionOf(this.part);
    // Compaction removes old tombstones from the changelog: an old state could miss deletions.
    const isRecent = localPosition !== null && this.#clock.wallMs() - localPosition.writtenMs < TOMBSTONE_RETENTION_MS / 2;
    const isUsable = isRecent && localPosition.changelog === this.changelog.id && localPosition.offset <= end;
    if (localPosition !== null && !isUsable) await this.#state.clear(this.part);
    this.offset = isUsable ? localPosition.offset : 0;
    this.end = end;
    // Only announces that the empty partition will be restored up to `end`. The records follow through `applyRecords`.
    if (!isUsable) await this.#state.prepareRestore(this.part, this.#positionAt(0), end);
  }

  /** Applies records of the changelog. `until` is the offset after them.
   * @throws ProtocolError UNKNOWN_MEMBER_ID if a newer copy of the same store partition has begun */
  async applyRecords(
    records: readonly { readonly key: Uint8Array | null; readonly value: Uint8Array | null }[],
    until: number,
  ): Promise<void> {
    if (latestCopies.get(this.#state)?.get(idOf(this.part)) !== this)
      throw new ProtocolError(
        "UNKNOWN_MEMBER_ID",
        `A newer copy of ${idOf(this.part)} has started: the group revoked its partition from this process and then assigned it again`,
      );
    const writes: Write[] = [];
    for (const { key, value } of records) if (key !== null) writes.push({ key, value });
    await this.#state.write([{ ...this.part, writes, position: this.#positionAt(until) }]);
    this.offset = until;
  }

  #positionAt(offset: number): Position {
    return { changelog: this.changelog.id, offset, writtenMs: this.#clock.wallMs() };
  }
}
