import type { Mark } from "../directory/mark.ts";
import { assert } from "../journal/assert.ts";
import type { JournaledLog } from "../journal/journal-file.ts";
import type { LogCore } from "./core.ts";

/** What the syncer of the log does for its journaled writes. */
export interface JournalOwner extends JournaledLog {
  onDurable(): void;
  /** The journal could not store the writes below this offset. */
  onNotJournaled(offset: number): void;
}

/**
 * The writes of one log that go through the journal. It advances the log's `journaledOffset` over those that are durable there and follow
 * the durable part without a gap (S4). A gap is a write that waits for a sync of its segment.
 */
export class JournaledWrites {
  readonly #core: LogCore;
  readonly #owner: JournalOwner;
  /** The end offsets of the durable writes behind a gap, by their first offsets. */
  #behindGap: Map<number, number> | null = null;
  #inFlight = 0;
  /** Resolves once no write so far is in flight. A write may end before an earlier one: in the other file, or refused by the journal. */
  #allSettled: Promise<void> = Promise.resolve();
  /** The end of the last write that was given to the journal; 0 once the segments are synced that far. */
  endOffset = 0;

  constructor(core: LogCore, owner: JournalOwner) {
    this.#core = core;
    this.#owner = owner;
  }

  get busy(): boolean {
    return this.#inFlight > 0;
  }

  idle(): Promise<void> {
    return this.#allSettled;
  }

  /** Gives the journal a copy of the write that took the log from the offset `from` to `end`. */
  add(from: number, end: Mark, batches: readonly Uint8Array[], bytes: number): void {
    const core = this.#core;
    // Saving the state gives the log its id.
    if (core.journalId === 0) void core.saveState().catch(() => undefined);
    const { journalId, pendingStateSave } = core;
    const { offset: endOffset, segmentBase } = end;
    // Gaps are found by these offsets alone.
    assert(
      core.durableOffset <= from && from < endOffset,
      () => `S4: log ${core.name} is durable up to offset ${core.durableOffset}, and journals a write from ${from} to ${endOffset}`,
    );
    this.endOffset = endOffset;
    this.#inFlight++;
    const stored = core.resources.journal.append(this.#owner, {
      journalId,
      segmentBase,
      position: end.position - bytes,
      endOffset,
      batches,
      bytes,
    });
    // Replay needs the log's id in its saved state, and recovery the leader epoch. If that save fails, so does the log.
    const settled = pendingStateSave === null ? stored : pendingStateSave.catch(() => {}).then(() => stored);
    const handled = settled.then((isDurable) => {
      this.#inFlight--;
      if (core.failure !== null || endOffset <= core.durableOffset) return;
      if (!isDurable) return this.#owner.onNotJournaled(endOffset);
      if (from > core.durableOffset) return void (this.#behindGap ??= new Map()).set(from, endOffset);
      // A truncation waits for the writes in flight before it gives the log another id.
      assert(
        core.journalId === journalId,
        () =>
          `S4: log ${core.name} has id ${core.journalId}, so replay would ignore its entry with id ${journalId} up to offset ${endOffset}`,
      );
      core.journaledOffset = endOffset;
      this.#closeGaps();
      this.#owner.onDurable();
    });
    this.#allSettled = this.#inFlight === 1 ? handled : this.#allSettled.then(() => handled);
  }

  /** Call when the synced mark has advanced. */
  onSynced(): void {
    const core = this.#core;
    // Both offsets are 0 whenever the log is fully synced, so a truncation has nothing to lower.
    if (core.journaledOffset <= core.syncedMark.offset) core.journaledOffset = 0;
    if (this.endOffset <= core.syncedMark.offset) this.endOffset = 0;
    this.#closeGaps();
  }

  #closeGaps(): void {
    const core = this.#core;
    if (this.#behindGap === null) return;
    for (let until = this.#behindGap.get(core.durableOffset); until !== undefined; until = this.#behindGap.get(until))
      core.journaledOffset = until;
    for (const from of this.#behindGap.keys()) if (from < core.durableOffset) this.#behindGap.delete(from);
    if (this.#behindGap.size === 0) this.#behindGap = null;
  }
}
