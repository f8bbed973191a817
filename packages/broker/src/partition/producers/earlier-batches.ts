import type { BatchHeader } from "@ottla/protocol";
import type { ProducedBatch, ProducerState } from "./producers.ts";

/** Five batches for each of four changes of the leader. */
const MAX_BATCHES = 20;
/** Sequences wrap around at 2^31, and rise no faster than offsets. Within this many offsets they therefore identify a batch. */
const MAX_AGE_OFFSETS = 2 ** 30;

/**
 * The last five batches of each producer before a change of the leader. Java's producer limits its requests per connection: while five of
 * them wait for a leader that has gone silent, it goes on with the new leader, and resends them many batches later.
 *
 * Snapshots do not have these batches. After a restart or a truncation they are known as far as the log is replayed.
 */
export class EarlierBatches {
  readonly #batches = new WeakMap<ProducerState, ProducedBatch[]>();
  #leaderEpoch = -1;
  /** The offset of the first batch that was seen in {@link #leaderEpoch}. */
  #epochStartOffset = 0;

  /** Called for each batch of a producer, in the order of the log. */
  onBatch(leaderEpoch: number, baseOffset: number): void {
    if (leaderEpoch === this.#leaderEpoch) return;
    this.#leaderEpoch = leaderEpoch;
    this.#epochStartOffset = baseOffset;
  }

  /** Called when a new batch displaces the oldest of a producer's last five. That one is kept if the leader has changed between the two. */
  onDisplaced(state: ProducerState, batch: ProducedBatch): void {
    if (batch.baseOffset < this.#epochStartOffset)
      this.#batches.set(state, [...(this.#batches.get(state) ?? []), batch].slice(-MAX_BATCHES));
  }

  /** The batch of which this one is a duplicate, among the producer's last five and the earlier ones; null if there is none. */
  originalOf({ baseSequence, lastSequence, crc }: BatchHeader, state: ProducerState): ProducedBatch | null {
    const matches = (batch: ProducedBatch): boolean => batch.baseSequence === baseSequence && batch.lastSequence === lastSequence;
    const oldestOffset = (state.batches.at(-1)?.lastOffset ?? 0) - MAX_AGE_OFFSETS;
    // An earlier batch may be days old, and some clients can be made to number new records from 0 again. So the content must match too.
    const isSame = (batch: ProducedBatch): boolean => matches(batch) && batch.crc === (crc | 0) && batch.baseOffset > oldestOffset;
    // If kafkajs has reused a sequence number, only the newest batch that begins with it counts.
    const newest = state.batches.findLast((batch) => batch.baseSequence === baseSequence);
    if (newest !== undefined && matches(newest)) return newest;
    return this.#batches.get(state)?.find(isSame) ?? null;
  }
}
