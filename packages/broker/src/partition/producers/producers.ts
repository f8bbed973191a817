import { assert, type BatchHeader, type EndMarker, ProtocolError, readEndMarker } from "@ottla/protocol";
import { type DroppedProducers, isRecent, RETRY_WINDOW_MS, withDropped } from "./dropped-producers.ts";
import { EarlierBatches } from "./earlier-batches.ts";
import type { RefusedBatchLookup } from "./refused-batches.ts";
import { Transactions } from "./transactions.ts";
import type { UnseenGap } from "./unseen-gaps.ts";
import type { GapOffsets } from "./walk-log.ts";

/**
 * A producer may have five requests in flight, and sends a batch again when its response is lost. So a duplicate may be of any of its last
 * five batches (KIP-98).
 */
const BATCHES_REMEMBERED = 5;
/** The most idle producers that a replica keeps however much memory there is, so that its snapshots stay small. */
export const SHARE_MAX = 5000;
const LARGEST_SEQUENCE = 2_147_483_647;

/** An appended batch of a producer: the sequences by which a duplicate is recognized, and the values for the response to a duplicate. */
export interface ProducedBatch {
  readonly baseSequence: number;
  readonly lastSequence: number;
  readonly baseOffset: number;
  readonly lastOffset: number;
  /** -1 unless the topic has message.timestamp.type=LogAppendTime. */
  readonly appendTimeMs: number;
  /** The batch's checksum as a signed integer, which V8 stores without an allocation. Snapshots do not have it. */
  readonly crc: number | null;
}

/** What a partition knows of one producer. */
export interface ProducerState {
  /** The producer epoch of its last batch or end marker. */
  epoch: number;
  /** When the last batch was appended, by the broker's wall clock. The records' own timestamps may be years old. */
  lastActiveMs: number;
  /** Whether its batches were appended long before `lastActiveMs`, as far as their timestamps tell. Snapshots do not have this. */
  seemsIdle: boolean;
  /** The producer's last five batches, oldest first. Empty if the epoch began with the end marker of a transaction. */
  batches: ProducedBatch[];
  /** The last end marker of this epoch; null if there is none, or the replica has missed or forgotten it. */
  ended: EndedTransaction | null;
}

export interface EndedTransaction {
  /**
   * The transaction's number: a producer's transactions count from 1 within each of its epochs. 0 if the end marker begins a new epoch, and
   * so ends a transaction of an earlier one; also if a gap has followed it.
   */
  readonly number: number;
  /** The offset of its end marker. It may be below the log's start. */
  readonly offset: number;
}

/** A transaction without an end marker in the log. */
export interface OpenTransaction {
  readonly producerId: number;
  readonly producerEpoch: number;
  /** The number of the last end marker of this producer epoch that the replica remembers; 0 for none. */
  readonly lastEnded: number;
  readonly firstOffset: number;
  /** The offset of the producer's newest record. */
  readonly lastOffset: number;
}

/**
 * The state of a partition's idempotent producers and their transactions, derived from the batches in the log. `ProducerLimit` decides how
 * many producers it keeps. One with an open transaction is never dropped.
 */
export class Producers {
  readonly transactions = new Transactions();
  /** In order of offset. */
  unseenGaps: readonly UnseenGap[] = [];
  /** The producers that were dropped although they may retry; null if there are none. */
  dropped: DroppedProducers | null = null;
  readonly #onAdded: () => void;
  /** In order of activity, the least recently active producer first. Every producer with an open transaction is among them. */
  readonly #states = new Map<number, ProducerState>();
  readonly #earlier = new EarlierBatches();

  /** @param onAdded called after a producer was added; it may drop others */
  constructor(onAdded: () => void = () => {}) {
    this.#onAdded = onAdded;
  }

  get size(): number {
    return this.#states.size;
  }

  get(producerId: number): ProducerState | undefined {
    return this.#states.get(producerId);
  }

  entries(): IterableIterator<[producerId: number, state: ProducerState]> {
    return this.#states.entries();
  }

  /**
   * The producer state as far as it comes from batches below `offset`. A replica whose log begins at `offset` needs it, because it lacks
   * those batches. Open transactions are left out: that replica treats a transaction as beginning at the first of its records that the
   * replica has. So are the oldest of very many producers, because the result must fit into one message.
   */
  stateBelow(offset: number, nowMs: number): Producers {
    const earlier = new Producers();
    earlier.dropped = this.dropped;
    for (const [producerId, state] of this.#states) {
      const batches = state.batches.filter(({ lastOffset }) => lastOffset < offset);
      const ended = state.ended !== null && state.ended.offset < offset ? state.ended : null;
      if (batches.length > 0 || ended !== null) earlier.restore(producerId, { ...state, batches, ended });
    }
    for (const [producerId, state] of earlier.#beyond(SHARE_MAX))
      if (this.transactions.openSince(producerId) === -1) earlier.#drop(producerId, state, nowMs);
    return earlier;
  }

  /** Sets the state of a producer, for example from a snapshot. The open transactions must be restored first. */
  restore(producerId: number, state: ProducerState): void {
    this.#states.set(producerId, state);
    this.#onAdded();
  }

  /** Call this at a gap, which may hide later markers of any producer. One that was given up has got those that matter (`GapMarkers`). */
  passGap({ from, until, accepted }: GapOffsets): void {
    for (const state of this.#states.values()) state.ended &&= { ...state.ended, number: 0 };
    if (accepted) return;
    const openFrom = this.transactions.undecided.find(({ endOffset }) => endOffset === -1)?.firstOffset ?? from;
    this.unseenGaps = [...this.unseenGaps, { from, until, openFrom }];
  }

  /** Whether a batch in the log is the last known one of its producer or, for a control batch, the end marker of its last transaction. */
  isLastOfProducer({ producerId, baseOffset, isControl }: BatchHeader): boolean {
    const state = this.#states.get(producerId);
    return (isControl ? state?.ended?.offset : state?.batches.at(-1)?.baseOffset) === baseOffset;
  }

  /**
   * The last of a producer's recent batches that begins with the same sequence number as the given one; null if there is none. In a
   * transaction only the very last batch counts, so that a late copy of an older one cannot join the next transaction.
   */
  lastWithSameSequence({ producerId, producerEpoch, baseSequence, isTransactional }: BatchHeader): ProducedBatch | null {
    const state = this.#states.get(producerId);
    if (state?.epoch !== producerEpoch) return null;
    const last = state.batches.findLast((batch) => batch.baseSequence === baseSequence);
    return last === undefined || (isTransactional && last !== state.batches.at(-1)) ? null : last;
  }

  /** Decides whether a batch comes next in its producer's sequence.
   * @returns the original batch if this one is a duplicate, else null
   * @param refusedBefore finds an earlier batch of the producer that this broker has refused
   * @throws ProtocolError INVALID_PRODUCER_EPOCH, OUT_OF_ORDER_SEQUENCE_NUMBER, NOT_ENOUGH_REPLICAS
   * @see KIP-98, KIP-360 and KAFKA-15591 for a producer without state */
  checkSequence(header: BatchHeader, logEndOffset: number, refusedBefore: RefusedBatchLookup): ProducedBatch | null {
    const { producerId, producerEpoch, baseSequence } = header;
    if (producerId < 0) return null;
    const state = this.#states.get(producerId);
    if (state === undefined || this.#knowsOnlyMarkers(state, producerEpoch)) {
      // An unknown producer may begin at any sequence: its state may have expired, or the topic may have been deleted and created again.
      // But a batch must not overtake an earlier one that was refused, or every retry of the refused batch would be out of order. That
      // check is skipped if the log has records, because the partition may merely have forgotten the producer. A transactional batch is
      // always checked, because its transaction must not begin in the middle.
      const skipsCheck = logEndOffset > 0 && !header.isTransactional;
      const refused = skipsCheck ? null : refusedBefore(header);
      if (refused === null) return null;
      throw outOfOrder(header, "after its first batch for this partition was refused", refused.baseSequence);
    }
    if (producerEpoch < state.epoch) {
      throw new ProtocolError(
        "INVALID_PRODUCER_EPOCH",
        `Producer ${producerId} sent epoch ${producerEpoch}, but epoch ${state.epoch} has written to this partition: a newer instance has taken over, or its transaction was aborted`,
        { notAppended: true },
      );
    }
    if (producerEpoch > state.epoch) {
      if (baseSequence === 0) return null;
      throw outOfOrder(header, `as the first of a new epoch (the previous epoch was ${state.epoch})`, 0);
    }
    const original = this.#earlier.originalOf(header, state);
    if (original !== null) return original;
    const last = state.batches.at(-1)?.lastSequence ?? -1;
    const expected = last === LARGEST_SEQUENCE ? 0 : last + 1;
    if (baseSequence === expected) return null;
    // A follower may have dropped the state between two batches. Clients would react to OUT_OF_ORDER_SEQUENCE_NUMBER by sending the earlier
    // one again with a new sequence.
    if (baseSequence < expected && this.dropped !== null && producerId <= this.dropped.producerId)
      throw new ProtocolError(
        "NOT_ENOUGH_REPLICAS",
        `Cannot accept sequence ${baseSequence} of producer ${producerId}: this broker had to drop recent producer states at producer.state.max.count, and might not recognize a duplicate`,
        { notAppended: true },
      );
    throw outOfOrder(header, `after sequence ${last}`, expected);
  }

  /**
   * Whether a state has only end markers from the middle of this epoch. The producer's earlier batches may then have been in a state that
   * was dropped, so its sequence is unknown. While {@link dropped} is set, a late duplicate of those batches must still be rejected.
   */
  #knowsOnlyMarkers({ epoch, batches, ended }: ProducerState, producerEpoch: number): boolean {
    return epoch === producerEpoch && batches.length === 0 && ended !== null && ended.number > 0 && this.dropped === null;
  }

  /**
   * Whether a batch is the first of its transaction in this partition, and no duplicate. The leader must then ask the controllers which
   * transaction of the producer is open.
   * @param isNew whether the batch is known to be no duplicate, whatever its sequence number
   */
  beginsTransaction(header: BatchHeader, isNew = false): boolean {
    const { producerId, producerEpoch, isTransactional } = header;
    const state = this.#states.get(producerId);
    if (!isTransactional || (state !== undefined && producerEpoch < state.epoch)) return false;
    // The producer is unknown, or has a new epoch.
    if (state?.epoch !== producerEpoch) return true;
    if (!isNew && this.#earlier.originalOf(header, state) !== null) return false;
    return this.transactions.openSince(producerId) === -1;
  }

  /**
   * Checks that a transactional batch belongs to a transaction that is still open, and that any other batch comes from a producer with no
   * open transaction.
   * @param transaction the number of the transaction that the controllers know to be open; null if they were not asked
   * @throws ProtocolError INVALID_TXN_STATE; OUT_OF_ORDER_SEQUENCE_NUMBER when earlier batches of the transaction are lost
   */
  requireTransaction(header: BatchHeader, transaction: number | null): void {
    const { producerId, producerEpoch, baseSequence, isTransactional } = header;
    if (producerId < 0) return;
    const isOpen = this.transactions.openSince(producerId) >= 0;
    if (!isTransactional && isOpen)
      throw invalidTransactionState(
        `Producer ${producerId} has an open transaction in this partition, and sent a batch outside of it: commit or abort the transaction first`,
      );
    if (!isTransactional || isOpen) return;
    // The batch would begin a transaction in this partition. The controllers must have confirmed that transaction, and its end marker must
    // not be here yet.
    const state = this.#states.get(producerId);
    const lastEnded = state?.epoch === producerEpoch ? (state.ended?.number ?? 0) : 0;
    if (transaction === null || transaction <= lastEnded)
      throw invalidTransactionState(
        `The transaction of producer ${producerId} ended before this batch arrived: the batch was not appended`,
      );
    // In the first transaction of an epoch, the first batch has sequence 0. A higher sequence from an unknown producer means that the
    // partition has lost the earlier batches. Refuse the rest, or the transaction could commit with records missing.
    if (state === undefined && transaction === 1 && baseSequence > 0) throw outOfOrder(header, "as the first of its first transaction", 0);
  }

  /**
   * Whether the end marker of the producer's previous transaction is missing: a transaction of an older epoch is open, or a transaction
   * number was skipped.
   * @param transaction the number of the transaction that the batch begins; null if it begins none
   */
  missesEndMarker({ producerId, producerEpoch }: BatchHeader, transaction: number | null): boolean {
    const state = this.#states.get(producerId);
    const isNewEpoch = state?.epoch !== producerEpoch;
    if (isNewEpoch && this.transactions.openSince(producerId) >= 0) return true;
    // The marker is repeated before a producer's first batch, so that a follower that has forgotten the producer learns the number.
    const lastEnded = isNewEpoch || state.batches.length === 0 ? 0 : (state.ended?.number ?? 0);
    return transaction !== null && lastEnded < transaction - 1;
  }

  /** The open transactions that began below an offset. */
  transactionsOpenBefore(offset: number): OpenTransaction[] {
    // `undecided` also lists transactions that have ended recently. Only those with an `endOffset` of -1 are open.
    return this.transactions.undecided.flatMap(({ producerId, firstOffset, endOffset }) => {
      if (endOffset !== -1 || firstOffset >= offset) return [];
      const state = this.#states.get(producerId);
      assert(state !== undefined, `producer ${producerId} has an open transaction at ${firstOffset}, but no state`);
      const { epoch, ended, batches } = state;
      return { producerId, producerEpoch: epoch, lastEnded: ended?.number ?? 0, firstOffset, lastOffset: batches.at(-1)?.lastOffset ?? -1 };
    });
  }

  /** Updates the state after an end marker. */
  recordEnd({ producerId, producerEpoch }: BatchHeader, { committed, number }: EndMarker, offset: number, nowMs: number): void {
    this.transactions.end(producerId, offset, committed);
    const existing = this.#states.get(producerId);
    const state = existing?.epoch === producerEpoch ? existing : newState(producerEpoch, nowMs, []);
    // A marker that was written into a gap has no number.
    state.ended = { number: Math.max(0, number), offset };
    this.#store(producerId, state, nowMs);
  }

  /** Updates the state from any batch of the log: records, or an end marker. */
  replay(header: BatchHeader, batch: Uint8Array, nowMs: number): void {
    const { baseOffset, timestampType, maxTimestamp } = header;
    if (!header.isControl) return this.record(header, baseOffset, nowMs, timestampType === "append" ? maxTimestamp : -1);
    const marker = readEndMarker(header, batch);
    if (marker !== null) this.recordEnd(header, marker, baseOffset, nowMs);
  }

  /** Updates the state after a batch of records. Control batches are ignored.
   * @param leaderEpoch that of the batch in the log, if the header is the client's */
  record(header: BatchHeader, baseOffset: number, nowMs: number, appendTimeMs: number, leaderEpoch = header.leaderEpoch): void {
    const { producerId, producerEpoch, baseSequence, lastSequence, lastOffsetDelta } = header;
    if (producerId < 0 || header.isControl) return;
    this.#earlier.onBatch(leaderEpoch, baseOffset);
    if (header.isTransactional && this.transactions.openSince(producerId) === -1) this.transactions.begin(producerId, baseOffset);
    const crc = header.crc | 0;
    const batch: ProducedBatch = { baseSequence, lastSequence, baseOffset, lastOffset: baseOffset + lastOffsetDelta, appendTimeMs, crc };
    const state = this.#states.get(producerId);
    if (state?.epoch !== producerEpoch) return this.#store(producerId, newState(producerEpoch, nowMs, [batch]), nowMs);
    const displaced = state.batches.length === BATCHES_REMEMBERED ? state.batches.shift() : undefined;
    // `push` would grow the array by 16 places, and `concat` grows it by one.
    if (displaced === undefined) state.batches = state.batches.concat(batch);
    else {
      this.#earlier.onDisplaced(state, displaced);
      state.batches.push(batch);
    }
    this.#store(producerId, state, nowMs);
  }

  /**
   * Like {@link replay}, for a batch that the log got at an unknown time. Its timestamp then tells whether the producer seems idle.
   * Otherwise all producers of a long log would count as active, and leave no room for new ones.
   */
  replayOld(header: BatchHeader, batch: Uint8Array, nowMs: number): void {
    const before = this.#states.get(header.producerId);
    const wasIdle = before === undefined || !seemsActive(before, nowMs);
    this.replay(header, batch, nowMs);
    const state = this.#states.get(header.producerId);
    if (state !== undefined) state.seemsIdle = wasIdle && header.maxTimestamp <= nowMs - RETRY_WINDOW_MS;
  }

  #store(producerId: number, state: ProducerState, nowMs: number): void {
    state.lastActiveMs = nowMs;
    state.seemsIdle = false;
    // Deleting first moves the producer to the end of the map, which keeps the map in order of activity.
    const isKnown = this.#states.delete(producerId);
    this.#states.set(producerId, state);
    if (!isKnown) this.#onAdded();
  }

  /** Forgets the producers that have been inactive since before `beforeMs`, except those with an open transaction. */
  expire(beforeMs: number): void {
    for (const [producerId, state] of this.#states) {
      if (state.lastActiveMs >= beforeMs) return;
      if (this.transactions.openSince(producerId) === -1) this.#states.delete(producerId);
    }
  }

  /** Drops idle producers, the least recently active first, but none of the newest `keep` producers. */
  dropIdle(keep: number, nowMs: number): void {
    if (this.dropped !== null && !isRecent(this.dropped.lastActiveMs, nowMs)) this.dropped = null;
    if (this.#states.size <= keep) return;
    for (const [producerId, state] of this.#beyond(keep)) {
      if (seemsActive(state, nowMs)) return;
      this.#drop(producerId, state, nowMs);
    }
  }

  /** Drops all but the newest `keep` producers.
   * @returns whether one of them seemed active */
  dropOldest(keep: number, nowMs: number): boolean {
    let hadActive = false;
    for (const [producerId, state] of this.#beyond(keep)) {
      hadActive ||= seemsActive(state, nowMs);
      this.#drop(producerId, state, nowMs);
    }
    return hadActive;
  }

  #drop(producerId: number, { lastActiveMs, seemsIdle }: ProducerState, nowMs: number): void {
    this.#states.delete(producerId);
    if (!isRecent(lastActiveMs, nowMs)) return;
    // A producer that only seems idle may be sending records with old timestamps. Its retries have such timestamps too.
    const timestamp = seemsIdle ? lastActiveMs - RETRY_WINDOW_MS : Number.MAX_SAFE_INTEGER;
    this.dropped = withDropped(this.dropped, { producerId, lastActiveMs, timestamp }, nowMs);
  }

  /** The producers that are not among the newest `keep` and have no open transaction, the least recently active first. */
  *#beyond(keep: number): Generator<[producerId: number, state: ProducerState]> {
    let left = this.#states.size - keep;
    for (const entry of this.#states) {
      if (left-- <= 0) return;
      if (this.transactions.openSince(entry[0]) === -1) yield entry;
    }
  }
}

export function newState(epoch: number, lastActiveMs: number, batches: ProducedBatch[]): ProducerState {
  return { epoch, lastActiveMs, seemsIdle: false, batches, ended: null };
}

function seemsActive({ lastActiveMs, seemsIdle }: ProducerState, nowMs: number): boolean {
  return !seemsIdle && isRecent(lastActiveMs, nowMs);
}

function invalidTransactionState(why: string): ProtocolError {
  return new ProtocolError("INVALID_TXN_STATE", why, { notAppended: true });
}

/** @param context what preceded the batch, as a phrase for the message, such as "after sequence 4" */
function outOfOrder(header: BatchHeader, context: string, expected: number): ProtocolError {
  const cause =
    header.baseSequence < expected
      ? "it matches no batch that the partition remembers, but may be stored already"
      : "earlier records are missing";
  return new ProtocolError(
    "OUT_OF_ORDER_SEQUENCE_NUMBER",
    `Producer ${header.producerId} (epoch ${header.producerEpoch}) sent sequence ${header.baseSequence} ${context}, but ${expected} was expected: ${cause}`,
    { notAppended: true },
  );
}
