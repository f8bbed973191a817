import { getOrCreate } from "@ottla/host";
import type { WrittenBatch } from "../disk/replica-log.ts";
import type { ReplicaInspection } from "./inspection.ts";
import type { Ledger } from "./ledger.ts";
import { Violation } from "./violation.ts";

/**
 * Checks what is written to the logs of replicas. A former leader must not write (P14 of docs/internals/invariants.md), so in one epoch an
 * offset has only one content. Epochs never decrease within a log (P1). A replica must know the epoch of each of its batches (P12). A `log`
 * argument identifies a partition, as `topicId-partition`.
 */
export class AppendChecks {
  /**
   * The data that all invariant checks share: the batches on each node's disk (`observed`), and the committed records of each partition.
   */
  readonly #ledger: Ledger;
  /** For each log, the CRC of the batch at each offset and epoch, by {@link keyOf}. */
  readonly #crcs = new Map<string, Map<string, number>>();
  /** For each replica, the last epoch in which it has led. */
  readonly #lastLedEpoch = new WeakMap<ReplicaInspection, number>();
  /** New batches whose epoch was not yet compared with what the replica reports. */
  #unchecked: { readonly nodeId: number; readonly log: string; readonly batches: readonly WrittenBatch[] }[] = [];

  constructor(ledger: Ledger) {
    this.#ledger = ledger;
  }

  /** Called when a replica has written batches to its log.
   * @throws Violation */
  onWritten(nodeId: number, log: string, batches: readonly WrittenBatch[]): void {
    this.#unchecked.push({ nodeId, log, batches });
    const crcs = this.#crcsOf(log);
    const { compactedTo } = this.#ledger.committedLog(log);
    const held = this.#ledger.observed.replicaLog(nodeId, log)?.batches ?? [];
    // The new batches are already at the end of the log; `before` is the batch that precedes them.
    const before = held[held.length - batches.length - 1];
    let epoch = before?.leaderEpoch ?? -1;
    for (const { baseOffset, lastOffset, leaderEpoch, crc } of batches) {
      const name = `${this.#ledger.nameOf(log)}@${baseOffset}`;
      if (leaderEpoch < epoch) throw new Violation("P1", `node ${nodeId} wrote ${name} of epoch ${leaderEpoch} after epoch ${epoch}`);
      epoch = leaderEpoch;
      // Below `compactedTo`, compaction may have rewritten batches, so their CRCs may differ. `CommittedLog.check` compares their records
      // instead.
      if (lastOffset < compactedTo) continue;
      const key = keyOf(leaderEpoch, baseOffset);
      const known = crcs.get(key);
      if (known === undefined) crcs.set(key, crc);
      else if (known !== crc)
        throw new Violation(
          "P14",
          `node ${nodeId} wrote ${name} of epoch ${leaderEpoch} with CRC ${crc.toString(16)}; an earlier write of that offset and epoch had CRC ${known.toString(16)}`,
        );
    }
  }

  /** Called when batches were removed, as after a failed write. If no replica has them any more, their offsets may be used again. */
  onRemoved(log: string, batches: readonly WrittenBatch[]): void {
    const { observed } = this.#ledger;
    for (const { baseOffset, leaderEpoch, crc } of batches) {
      const isHeld = observed.nodes.some(({ nodeId }) => {
        const held = observed.replicaLog(nodeId, log);
        const batch = held?.batches[held.indexOf(baseOffset)];
        return batch?.baseOffset === baseOffset && batch.leaderEpoch === leaderEpoch && batch.crc === crc;
      });
      if (!isHeld) this.#crcs.get(log)?.delete(keyOf(leaderEpoch, baseOffset));
    }
  }

  /** Checks that replicas know the epochs of the batches written since the last call.
   * @throws Violation */
  check(): void {
    if (this.#unchecked.length === 0) return;
    const unchecked = this.#unchecked;
    this.#unchecked = [];
    for (const { nodeId, log, batches } of unchecked) {
      const node = this.#ledger.node(nodeId);
      if (node?.running !== true) continue;
      for (const replica of node.replicas) if (replica.log === log) this.#checkEpochs(nodeId, replica, batches);
    }
  }

  #checkEpochs(nodeId: number, replica: ReplicaInspection, batches: readonly WrittenBatch[]): void {
    const held = this.#ledger.observed.replicaLog(nodeId, replica.log);
    for (const batch of batches) {
      // Skip a batch that was removed after it was written: it is outside the replica's offsets, or no longer on its disk.
      if (batch.baseOffset < replica.startOffset || batch.baseOffset >= replica.endOffset) continue;
      if (held?.batches[held.indexOf(batch.baseOffset)] !== batch) continue;
      const known = replica.epochAt(batch.baseOffset);
      if (known !== batch.leaderEpoch)
        throw new Violation(
          "P12",
          `node ${nodeId} reports epoch ${known ?? "none"} for ${this.#ledger.nameOf(replica.log)}@${batch.baseOffset}, which has epoch ${batch.leaderEpoch}`,
        );
    }
  }

  /**
   * Called when a replica is the leader. Checks, once for each epoch, that the leader knows the start offset of its epoch, and that this
   * offset is not before the end of the batches of earlier epochs (P12).
   * @throws Violation
   */
  checkLeader(nodeId: number, replica: ReplicaInspection): void {
    if (this.#lastLedEpoch.get(replica) === replica.leaderEpoch) return;
    this.#lastLedEpoch.set(replica, replica.leaderEpoch);
    const start = replica.epochStart(replica.leaderEpoch);
    const last = this.#ledger.observed
      .replicaLog(nodeId, replica.log)
      ?.batches.findLast((batch) => batch.leaderEpoch < replica.leaderEpoch);
    const formerEnd = last === undefined ? 0 : last.lastOffset + 1;
    // `formerEnd` comes from the disk. Only batches up to the log end that the replica reports count.
    if (start === null || start < Math.min(formerEnd, replica.endOffset))
      throw new Violation(
        "P12",
        `node ${nodeId} leads ${this.#ledger.nameOf(replica.log)} in epoch ${replica.leaderEpoch} and reports that it began at ${start ?? "no offset"}; the epoch before ended at ${formerEnd}`,
      );
  }

  #crcsOf(log: string): Map<string, number> {
    return getOrCreate(this.#crcs, log, () => new Map<string, number>());
  }
}

function keyOf(leaderEpoch: number, baseOffset: number): string {
  return `${leaderEpoch}@${baseOffset}`;
}
