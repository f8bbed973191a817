// Which offset a consumer commits for a partition, and when. "The reader" is the application's loop or `run` callback. It has processed a
// record when the callback returns, or when the loop asks for the next record. `step` is the only code that changes a partition's
// `Offsets`, and every offset that leaves the consumer is a `send` that it has returned for one of three events:
//
// - "commit": the application asks for it. `consumer.commit()` and `tx.commitOffsets(consumer)` choose `position`, which includes the
//   record in progress, unless they are given offsets or callbacks run concurrently. `runExactlyOnce` does the same in each transaction.
//   `@ottla/sql` and `@ottla/kafkajs` choose the offset and the time themselves. An offset in a transaction counts once that is committed.
// - "autoCommit": unless that option is off, `processed` is sent at each interval, before a partition is released, and when reading ends.
//   A new group that starts at the end of the log also sends it immediately. `runExactlyOnce` suspends this event during each transaction,
//   and once another process has fenced it.
// - "renew": a consumer with `assign`, or a member under Kafka's consumer protocol, sends the group's stored offset again if that has not
//   changed for a while, so that it does not expire.
//
// `Commits` applies these three events in its queue, each after the request before it has ended. Only `sendOffsets` of `@ottla/kafkajs`
// does not wait there: it is a call of the producer, which names a group and no consumer.
import type { TransactionOutcome } from "../../producer/transactions/coordinator.ts";

/** An offset is that of the next record to read, and -1 if there is none or it is not known. */
export interface Offsets {
  /** The next offset to deliver. It never lies in `gap`. */
  readonly position: number;
  /**
   * The reader has finished every record from `readFrom` up to this offset. It goes back only if the application asks for that, and
   * exceeds `position` only while records are delivered again. It never lies in `gap`.
   */
  readonly processed: number;
  /** The target of the last seek, which includes the one to the start offset. */
  readonly readFrom: number;
  /** The highest offset that the reader has got since that seek, and has not asked to get again. */
  readonly lastDelivered: number;
  /** The last fetched range without a record for the reader: transaction markers, and records that were aborted or compacted away. */
  readonly gap: { readonly from: number; readonly until: number };
  /**
   * The group's offset, as this consumer has looked it up or committed it, with the leader epoch of the record before it. It does not
   * follow the commits of others, so that {@link hasOtherReader} can notice them.
   */
  readonly committed: { readonly offset: number; readonly leaderEpoch: number };
  /** The time of `transactionClock` at which the group was last known to have no progress of another reader; null if never asked. */
  readonly confirmedAt: number | null;
  /** Unless somebody else commits, the group's offset is at least this one, whatever has become of the requests without a response. */
  readonly lowest: number;
  /** The group's offset at the last lookup or "renew", whoever has committed it; null if this consumer has committed since. */
  readonly lastSeen: number | null;
  /** The offset in a transaction that is open, or has ended with an unknown outcome. No automatic commit goes below it. */
  readonly transaction: { readonly offset: number; readonly beganAt: number; readonly isOpen: boolean } | null;
  /** The monotonic time since which lookups find a pending offset of a transaction (KIP-447). Reading cannot start meanwhile. */
  readonly unstableSinceMs: number | null;
  /** Whether another member may own the partition. Nothing is sent from then on, and a commit of the application throws. */
  readonly isReleased: boolean;
}

/** What the group has stored for a partition. */
export interface GroupOffset {
  readonly offset: number;
  readonly leaderEpoch: number;
  /** Whether an open transaction has another offset. */
  readonly pending: boolean;
  /** Whether a mirror has copied the offset. A commit would end the copying. */
  readonly copied: boolean;
}

/** What happens to the records of the partition. */
type ReadEvent =
  | { readonly kind: "delivered"; readonly lastOffset: number; readonly nextOffset: number }
  | { readonly kind: "processed"; readonly nextOffset: number }
  /** The reader has thrown, and gets the records from `offset` on again. */
  | { readonly kind: "failed"; readonly offset: number }
  /** The reader has left a batch unfinished from `offset` on. */
  | { readonly kind: "redeliver"; readonly offset: number }
  /** A program of `@ottla/kafkajs` has said itself what counts as processed. */
  | { readonly kind: "resolved"; readonly offset: number }
  /** A fetch has found a gap, which the reader may not have reached yet. */
  | { readonly kind: "gap"; readonly from: number; readonly until: number }
  /** There is no record to deliver between `position` and `offset`. */
  | { readonly kind: "skipped"; readonly offset: number }
  | { readonly kind: "seek"; readonly offset: number }
  /** The consumer fetches unfinished records again. Unlike a seek, this does not make the committed offset go back. */
  | { readonly kind: "rewind"; readonly offset: number };

/** What happens between the consumer and its group. */
type GroupEvent =
  | { readonly kind: "lookedUp"; readonly found: GroupOffset; readonly askedAt: number; readonly nowMs: number }
  /** A check with {@link hasOtherReader} has found no other reader. */
  | { readonly kind: "confirmed"; readonly askedAt: number }
  /** The group's offset has gone back, as after a restore from a backup. */
  | { readonly kind: "rolledBack"; readonly offset: number }
  | { readonly kind: "commit"; readonly offset: number }
  | { readonly kind: "autoCommit" }
  | { readonly kind: "renew"; readonly found: GroupOffset }
  | { readonly kind: "commitAnswered"; readonly committed: Offsets["committed"] }
  | { readonly kind: "addedToTransaction"; readonly offset: number; readonly beganAt: number }
  | {
      readonly kind: "transactionEnded";
      readonly outcome: TransactionOutcome;
      readonly beganAt: number;
      readonly committed: Offsets["committed"];
    }
  /** The member has handed a revoked partition over, or has lost it. */
  | { readonly kind: "released" };

export type OffsetEvent = ReadEvent | GroupEvent;

export interface Step {
  readonly offsets: Offsets;
  /** The offset to commit now. */
  readonly send?: number;
}

export const NO_OFFSETS: Offsets = {
  position: -1,
  processed: -1,
  readFrom: -1,
  lastDelivered: -1,
  gap: { from: -1, until: -1 },
  committed: { offset: -1, leaderEpoch: -1 },
  confirmedAt: null,
  lowest: -1,
  lastSeen: -1,
  transaction: null,
  unstableSinceMs: null,
  isReleased: false,
};

export function step(offsets: Offsets, event: OffsetEvent): Step {
  const { position, processed, lastDelivered, gap, committed, transaction } = offsets;
  const change = (changes: Partial<Offsets>): Step => ({ offsets: { ...offsets, ...changes } });
  switch (event.kind) {
    case "delivered":
      return change({ position: advance(position, event.nextOffset, gap), lastDelivered: Math.max(lastDelivered, event.lastOffset) });
    case "processed":
      return change({ processed: advance(processed, event.nextOffset, gap) });
    case "failed":
      return change({ position: afterGap(event.offset, gap) });
    case "redeliver":
      return change({
        position: afterGap(event.offset, gap),
        processed: afterGap(Math.min(processed, event.offset), gap),
        lastDelivered: Math.min(lastDelivered, event.offset - 1),
      });
    case "resolved":
      return change({ processed: afterGap(event.offset, gap) });
    case "gap": {
      // `processed` moves over the gap too, or the lag of a partition that ends with a transaction would never be 0.
      const merged = { from: gap.until === event.from ? gap.from : event.from, until: event.until };
      return change({ gap: merged, position: afterGap(position, merged), processed: afterGap(processed, merged) });
    }
    case "skipped": {
      const next = afterGap(event.offset, gap);
      return change({ position: next, processed: processed === position ? next : processed });
    }
    case "seek": {
      const { offset } = event;
      return change({ position: offset, processed: offset, readFrom: offset, lastDelivered: -1, gap: NO_OFFSETS.gap, transaction: null });
    }
    case "rewind":
      return change({ position: event.offset, processed: Math.max(processed, event.offset), lastDelivered: -1, gap: NO_OFFSETS.gap });

    case "lookedUp": {
      const { offset, leaderEpoch, pending } = event.found;
      const unstableSinceMs = pending ? (offsets.unstableSinceMs ?? event.nowMs) : null;
      return change({ committed: { offset, leaderEpoch }, lowest: offset, lastSeen: offset, confirmedAt: event.askedAt, unstableSinceMs });
    }
    case "confirmed":
      return change({ confirmedAt: event.askedAt });
    case "rolledBack":
      return change({ lowest: event.offset });

    case "commit":
      if (offsets.isReleased) return { offsets };
      // A commit may lower the group's offset even if it seems to fail.
      return { ...change({ lowest: Math.min(offsets.lowest, event.offset) }), send: event.offset };
    case "autoCommit": {
      const isDue = processed >= 0 && processed !== committed.offset && processed >= (transaction?.offset ?? 0);
      return isDue ? step(offsets, { kind: "commit", offset: processed }) : { offsets };
    }
    case "renew": {
      const { offset, pending, copied } = event.found;
      if (pending || copied) return { offsets };
      // An offset that has changed needs no renewal, and may be about to change again. A missing one may have been deleted on purpose.
      const isDue = offset >= 0 && offset === offsets.lastSeen && transaction?.isOpen !== true && !offsets.isReleased;
      return { ...change({ lastSeen: offset }), ...(isDue && { send: offset }) };
    }
    case "commitAnswered":
      return change({ committed: event.committed, lowest: event.committed.offset, lastSeen: null });

    case "addedToTransaction":
      return change({ transaction: { offset: event.offset, beganAt: event.beganAt, isOpen: true } });
    case "transactionEnded": {
      const { outcome, beganAt } = event;
      const answered = outcome === "committed" ? step(offsets, { kind: "commitAnswered", committed: event.committed }).offsets : offsets;
      // After a seek, the transaction says nothing about what is processed.
      if (transaction?.beganAt !== beganAt) return { offsets: answered };
      if (outcome === "unknown") return change({ transaction: { ...transaction, isOpen: false } });
      const next = outcome === "committed" ? advance(processed, transaction.offset, gap) : processed;
      return { offsets: { ...answered, processed: next, transaction: null } };
    }
    case "released":
      return change({ isReleased: true });
  }
}

/** Whether the reader has got records that the group's next consumer would get again. */
export function hasUncommitted({ lastDelivered, committed }: Offsets): boolean {
  return lastDelivered >= Math.max(0, committed.offset);
}

/** Whether the group's offset shows that another process has committed records which this consumer delivers too. */
export function hasOtherReader({ committed, readFrom }: Offsets, groupOffset: number): boolean {
  return groupOffset > Math.max(committed.offset, readFrom);
}

/** Moves an offset forward, and never back. Several moves equal one move to the highest target, so `Partition` can save them up. */
export function advance(offset: number, target: number, gap: Offsets["gap"]): number {
  return target > offset ? afterGap(target, gap) : offset;
}

function afterGap(offset: number, { from, until }: Offsets["gap"]): number {
  return offset >= from && offset < until ? until : offset;
}
