import { batchIndexOf, type ReplicaLog, type WrittenBatch } from "../disk/replica-log.ts";
import { RECEIPTS_TOPIC } from "../load/kafkajs-transactions.ts";
import { LatestRecords } from "./latest-records.ts";
import { Violation } from "./violation.ts";

type BatchIdentity = Pick<WrittenBatch, "baseOffset" | "lastOffset" | "leaderEpoch" | "crc">;

/** How the controllers ended a transaction, and the index of that entry in their log. */
interface Decision {
  readonly index: number;
  readonly committed: boolean;
}

export interface CommittedBatch extends BatchIdentity, Pick<WrittenBatch, "transaction" | "producerId" | "records"> {
  /** Of the batch's transaction. It is set only in runs with an object store, and may be missing for an abort. */
  decision?: Decision;
  /** Set when the batch was damaged in every replica. A replica may then have the batch as it was written, or not at all. */
  damaged?: true;
}

/**
 * The committed data of one partition: the highest high watermark of any replica, and the batches below it. The batches are taken from the
 * replicas' files, not from what brokers report. Codes such as P2 and T2 name invariants of docs/internals/invariants.md.
 */
export class CommittedLog {
  readonly name: string;
  readonly batches: CommittedBatch[] = [];
  /** Everything below it is committed. It decreases only when an election loses records (P2). */
  highWatermark = 0;
  /** The highest last stable offset of any leader (T2). */
  stableOffset = 0;
  /** The highest start offset of any replica. */
  startOffset = 0;
  /** The highest start offset that clients may have seen. It is below `startOffset` only if the partition is tiered. */
  logStartOffset = 0;
  /** The leader epoch of the last election that lost records; -1 if there was none. High watermarks of earlier epochs are ignored. */
  lastLossEpoch = -1;
  /** Whether an election has chosen a replica that lacks uploaded records, and no replica has led since. */
  awaitsRefill = false;
  /** Below this offset replicas may be compacted, and differ in bytes. */
  compactedTo = 0;
  readonly #latest = new LatestRecords();
  /** For each producer and epoch, the offset and first sequence number of its last batch, and the next sequence number. */
  readonly #sequences = new Map<string, { readonly baseOffset: number; readonly last: number; readonly next: number }>();
  /** For each node, the offset below which its log was verified. */
  readonly #verified = new Map<number, number>();

  constructor(name: string) {
    this.name = name;
  }

  /** Called when a replica has a higher high watermark than any before. Its batches below that are committed from now on. */
  commitUpTo(nodeId: number, log: ReplicaLog | undefined, highWatermark: number): void {
    if (highWatermark <= this.highWatermark) return;
    // A follower that fell behind the partition's start offset has emptied its log and begins again at that offset. It has no batches to
    // commit.
    if (log?.batches.length === 0 && highWatermark <= this.startOffset) return;
    if (log === undefined || log.endOffset < highWatermark)
      throw new Violation(
        "P7",
        `the high watermark of ${this.name} is ${highWatermark} at node ${nodeId}, whose own log ends at ${log?.endOffset ?? 0}`,
      );
    for (let at = log.indexOf(Math.max(this.highWatermark, log.firstOffset)); at < log.batches.length; at += 1) {
      const batch = log.batches[at];
      if (batch === undefined || batch.baseOffset >= highWatermark) break;
      if (batch.baseOffset < this.highWatermark) continue;
      this.#commit(batch);
    }
    this.highWatermark = highWatermark;
  }

  /** Called with the last stable offset of a leader. It must not decrease (T2). */
  raiseStableOffset(nodeId: number, highWatermark: number, stableOffset: number): void {
    // A leader's stable offset cannot exceed its high watermark. So a decrease is a violation only if that high watermark has reached the
    // highest stable offset seen so far.
    if (stableOffset < this.stableOffset && highWatermark >= this.stableOffset)
      throw new Violation(
        "T2",
        `the last stable offset of ${this.name} fell from ${this.stableOffset} to ${stableOffset} at node ${nodeId}`,
      );
    this.stableOffset = Math.max(this.stableOffset, stableOffset);
  }

  /** Compares a node's log with the committed batches below `upTo`, skipping what earlier calls have verified.
   * @returns a description of the first difference, or null
   * @throws Violation if its compacted part has a wrong record, or lacks one that it must have */
  check(nodeId: number, log: ReplicaLog | undefined, upTo: number): string | null {
    const from = Math.max(this.#verified.get(nodeId) ?? 0, this.startOffset, log?.firstOffset ?? 0);
    if (from >= upTo) return null;
    if (log === undefined) return `node ${nodeId} has no log of ${this.name}`;
    if (this.skipDamaged(log.endOffset) < upTo)
      return `the log of ${this.name} at node ${nodeId} ends at ${log.endOffset}, but the committed offset is ${upTo}`;
    // The compacted part is compared record by record, and the rest batch by batch.
    if (from < this.compactedTo) this.#latest.check(`${this.name} at node ${nodeId}`, log.batches, this.startOffset, this.compactedTo);
    const bytesFrom = Math.max(from, this.compactedTo);
    let heldIndex = log.indexOf(bytesFrom);
    for (let index = batchIndexOf(this.batches, bytesFrom); index < this.batches.length; index += 1) {
      const committed = this.batches[index];
      const held = log.batches[heldIndex];
      if (committed === undefined || committed.baseOffset >= upTo) break;
      if (held !== undefined && same(held, committed)) heldIndex += 1;
      else if (committed.damaged !== true)
        return `${this.name} at node ${nodeId} has ${batchText(held)} where ${batchText(committed)} is committed`;
    }
    this.#verified.set(nodeId, upTo);
    return null;
  }

  /** Makes the next {@link check} compare a node's log again from `fromOffset` on. Called when that part of the log may have changed. */
  verifyAgain(nodeId: number, fromOffset: number): void {
    const verified = this.#verified.get(nodeId);
    if (verified !== undefined && verified > fromOffset) this.#verified.set(nodeId, fromOffset);
  }

  /** Called when a replica has compacted its log between two offsets. */
  onCompacted(nodeId: number, fromOffset: number, untilOffset: number): void {
    this.compactedTo = Math.max(this.compactedTo, untilOffset);
    this.verifyAgain(nodeId, fromOffset);
  }

  /** Whether exactly this batch is committed. Batches in the compacted part always count as committed. */
  isCommitted(batch: WrittenBatch): boolean {
    if (batch.baseOffset >= this.highWatermark) return false;
    if (batch.lastOffset < this.compactedTo) return true;
    const committed = this.batches[batchIndexOf(this.batches, batch.baseOffset)];
    return committed !== undefined && same(batch, committed);
  }

  /** Called with the start offset of a replica. */
  raiseStartOffset(offset: number): void {
    if (offset > this.startOffset) this.startOffset = offset;
  }

  /** The batches with offsets from `from` to `until` (exclusive). */
  between(from: number, until: number): readonly CommittedBatch[] {
    return this.batches.slice(batchIndexOf(this.batches, from), batchIndexOf(this.batches, until));
  }

  /** Called when the controllers have ended a producer's transaction that includes this partition. */
  onDecided(producerId: number, decision: Decision): void {
    for (let at = this.batches.length - 1; at >= 0; at -= 1) {
      const batch = this.batches[at];
      if (batch?.producerId !== producerId) continue;
      if (batch.transaction !== "part" || batch.decision !== undefined) return;
      batch.decision = decision;
    }
  }

  /** Marks batches that were damaged in every replica. */
  markDamaged(fromOffset: number, untilOffset: number): void {
    for (const batch of this.batches) if (batch.baseOffset >= fromOffset && batch.baseOffset < untilOffset) batch.damaged = true;
    // If a producer retries a batch that no replica has any more, the leader is right to store it again.
    for (const [producer, { baseOffset }] of this.#sequences)
      if (baseOffset >= fromOffset && baseOffset < untilOffset) this.#sequences.delete(producer);
  }

  /**
   * Advances the end offset of a replica's log past the damaged batches that directly follow it. A replica may lack those and still count
   * as complete.
   */
  skipDamaged(endOffset: number): number {
    let offset = endOffset;
    for (
      let at = batchIndexOf(this.batches, endOffset);
      this.batches[at]?.damaged === true && this.batches[at]?.baseOffset === offset;
      at += 1
    )
      offset = (this.batches[at]?.lastOffset ?? 0) + 1;
    return offset;
  }

  /**
   * The offset up to which a log has the committed batches. After it, the log may have batches that were never committed, such as those of
   * a leader that was cut off.
   */
  agreesUpTo(log: ReplicaLog | undefined): number {
    if (log === undefined) return 0;
    // All its records are deleted or tiered.
    if (log.batches.length === 0 && this.highWatermark <= this.startOffset) return this.highWatermark;
    const from = Math.max(this.compactedTo, this.startOffset, log.firstOffset);
    const missing = this.batches.find((batch) => {
      if (batch.baseOffset < from || batch.damaged === true) return false;
      const held = log.batches[log.indexOf(batch.baseOffset)];
      return held === undefined || !same(held, batch);
    });
    return Math.min(log.endOffset, missing?.baseOffset ?? Infinity);
  }

  /** Called when an election has lost records: those from `endOffset` on, which the elected leader does not have. */
  loseFrom(endOffset: number, leaderEpoch: number): void {
    this.lastLossEpoch = leaderEpoch;
    this.highWatermark = endOffset;
    this.compactedTo = Math.min(this.compactedTo, endOffset);
    // A lost marker opens its transaction again, however early that began.
    this.stableOffset = 0;
    while ((this.batches.at(-1)?.baseOffset ?? -1) >= endOffset) this.batches.pop();
    this.#latest.loseFrom(endOffset);
    this.#verified.clear();
    this.#sequences.clear();
  }

  #commit(batch: WrittenBatch): void {
    const { baseOffset, lastOffset, leaderEpoch, crc, producerId, producerEpoch, baseSequence, lastSequence } = batch;
    const last = this.batches.at(-1);
    if (last !== undefined && last.leaderEpoch > leaderEpoch)
      throw new Violation("P1", `${this.name} has an epoch ${leaderEpoch} at ${baseOffset} after epoch ${last.leaderEpoch}`);
    if (last !== undefined && last.lastOffset + 1 !== baseOffset)
      throw new Violation("P5", `${this.name} continues at ${baseOffset} after ${last.lastOffset}`);
    this.batches.push({ baseOffset, lastOffset, leaderEpoch, crc, producerId, transaction: batch.transaction, records: batch.records });
    this.#latest.commit(batch);
    // A control batch has no sequence.
    if (producerId < 0 || baseSequence < 0) return;
    const producer = `${producerId} ${producerEpoch}`;
    const known = this.#sequences.get(producer);
    if (known !== undefined && known.next !== baseSequence && !(known.last === baseSequence && this.#beginsKafkajsTransaction(producerId)))
      throw new Violation(
        "P17",
        `${this.name}@${baseOffset}: producer ${producerId}, epoch ${producerEpoch} has sequence ${baseSequence}, expected ${known.next}`,
      );
    this.#sequences.set(producer, { baseOffset, last: baseSequence, next: lastSequence + 1 });
  }

  /** Whether the newest batch begins a transaction of kafkajs. Only such a batch may reuse the sequence number of the previous one. */
  #beginsKafkajsTransaction(producerId: number): boolean {
    const previous = this.batches.slice(0, -1).findLast((batch) => batch.producerId === producerId);
    return this.name.startsWith(`${RECEIPTS_TOPIC}-`) && previous?.transaction !== "part";
  }
}

/** Whether committed-only readers get the records of the batch, given the controllers' decisions up to the entry `index`. */
export function isVisibleAt({ transaction, decision }: CommittedBatch, index: number): boolean {
  return transaction === null || (decision?.committed === true && decision.index <= index);
}

export function same(one: BatchIdentity, other: BatchIdentity): boolean {
  return (
    one.baseOffset === other.baseOffset &&
    one.lastOffset === other.lastOffset &&
    one.crc === other.crc &&
    one.leaderEpoch === other.leaderEpoch
  );
}

export function batchText(batch: BatchIdentity | undefined): string {
  if (batch === undefined) return "nothing";
  return `the batch ${batch.baseOffset} to ${batch.lastOffset} of epoch ${batch.leaderEpoch}, CRC ${batch.crc.toString(16)}`;
}
