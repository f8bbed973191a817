import type { pb } from "@ottla/protocol";
import { recordText } from "./decisions.ts";
import type { Ledger } from "./ledger.ts";
import { Violation } from "./violation.ts";

/**
 * Checks that a replica that a reassignment adds has synced its copy when it first enters the ISR (P26 of docs/internals/invariants.md).
 *
 * Only the replica knows when it caught up. So the check asks for the records below the high watermark that the leader had when the move
 * began, or when it was elected: the replica cannot have caught up with less. That holds under every flush policy, and so across a change
 * of the policy.
 */
export class NewCopies {
  readonly #ledger: Ledger;
  /** The offset up to which each replica that is being added must sync, by log and node id. */
  readonly #dueOffsets = new Map<string, number>();

  constructor(ledger: Ledger) {
    this.#ledger = ledger;
  }

  /** Called when the controllers have changed a partition. The parameters are those of `Elections.onPartitionChanged`.
   * @throws Violation */
  onPartitionChanged(log: string, record: pb.PartitionRecord, former: pb.PartitionRecord | null, recordedLoss: boolean): void {
    if (former === null) return;
    for (const nodeId of new Set([...former.adding, ...record.adding])) {
      const key = `${log} ${nodeId}`;
      const dueOffset = former.adding.includes(nodeId) ? this.#dueOffsets.get(key) : 0;
      // The replica has been in the ISR before.
      if (dueOffset === undefined) continue;
      const isInSync = record.isr.includes(nodeId);
      if (isInSync || !record.adding.includes(nodeId)) this.#dueOffsets.delete(key);
      else if (!former.adding.includes(nodeId) || record.leaderEpoch !== former.leaderEpoch) {
        // A new leader's high watermark can be lower than that of the former one.
        const leader = this.#ledger.node(record.leader)?.replicas.find((replica) => replica.log === log);
        this.#dueOffsets.set(key, leader?.highWatermark ?? 0);
      }
      // An unclean election takes a replica as it is.
      if (isInSync && !recordedLoss) this.#checkSynced(log, record, nodeId, dueOffset);
    }
  }

  #checkSynced(log: string, record: pb.PartitionRecord, nodeId: number, dueOffset: number): void {
    const held = this.#ledger.observed.replicaLog(nodeId, log);
    // Records that the replica lacks altogether are a matter for P3.
    if (held === undefined || held.durableOffset >= Math.min(dueOffset, held.endOffset)) return;
    throw new Violation(
      "P26",
      `node ${nodeId} entered the ISR of ${this.#ledger.nameOf(log)} with a new copy that is synced up to ${held.durableOffset}, but ${dueOffset} was committed before it caught up; ${recordText(record)}`,
    );
  }
}
