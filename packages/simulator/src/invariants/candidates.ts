import type { pb } from "@ottla/protocol";
import { recordText } from "./decisions.ts";
import type { ReplicaInspection } from "./inspection.ts";
import type { Ledger } from "./ledger.ts";
import { Violation } from "./violation.ts";

/**
 * Checks that every replica which may be elected as leader (a member of ISR or ELR) has all committed records, byte for byte (P3, P4, P5,
 * P8, P9 of docs/internals/invariants.md), and that the current leader waits for each of them before it commits (P6).
 * @param ledger what the checks know: the metadata that the controllers have committed (`metadata`), and the files on the nodes' disks
 *   (`observed`)
 * @param log the key of a partition: its topic id and its number
 * @throws Violation
 */
export function checkCandidates(ledger: Ledger, log: string): void {
  // The partition's metadata: its leader, ISR and ELR.
  const record = ledger.metadata.partitions.get(log)?.record;
  if (record === undefined) return;
  const committed = ledger.committedLog(log);
  if (committed.awaitsRefill) {
    if (leaderOf(ledger, record, log) === null) return;
    const endOffset = committed.agreesUpTo(ledger.observed.replicaLog(record.leader, log));
    if (committed.skipDamaged(endOffset) < committed.highWatermark)
      throw new Violation(
        "B15",
        `node ${record.leader} leads ${committed.name} with records up to ${endOffset}, but they were uploaded up to ${committed.highWatermark}`,
      );
    committed.awaitsRefill = false;
  }
  for (const nodeId of [...record.isr, ...record.elr]) {
    const node = ledger.node(nodeId);
    const broker = ledger.metadata.brokers.get(nodeId);
    // Skips a broker that is down, or whose process is not the one that the controllers have registered.
    if (node === undefined || !node.running || node.brokerEpoch === null || node.brokerEpoch !== broker?.brokerEpoch) continue;
    const held = ledger.observed.replicaLog(nodeId, log);
    // A replica may lack batches that are damaged in every replica. If its log ends at such batches, `skipDamaged` returns the offset after
    // them.
    const heldUntil = committed.skipDamaged((ledger.observed.acknowledgesUnsynced ? held?.endOffset : held?.durableOffset) ?? 0);
    const status = record.leader === nodeId ? "leads" : record.isr.includes(nodeId) ? "is in sync" : "is eligible";
    if (heldUntil < committed.highWatermark && committed.highWatermark > committed.startOffset)
      throw new Violation(
        "P3",
        `node ${nodeId} ${status} for ${committed.name}, but has records only up to ${heldUntil}${ledger.observed.acknowledgesUnsynced ? "" : " durably"}, while the committed offset is ${committed.highWatermark}; ${recordText(record)}`,
      );
    const difference = committed.check(nodeId, held, committed.highWatermark);
    if (difference !== null) throw new Violation("P5", `node ${nodeId} ${status}, but ${difference}; ${recordText(record)}`);
  }
  const leader = leaderOf(ledger, record, log);
  // A leader with too few in-sync replicas commits nothing, so it does not matter which replicas it waits for.
  if (leader === null || leader.isr.length < leader.minInSync) return;
  const outside = [...record.isr, ...record.elr].filter((nodeId) => !leader.maximalIsr.includes(nodeId));
  if (outside.length > 0)
    throw new Violation(
      "P6",
      `the leader of ${committed.name} waits for ${leader.maximalIsr.join(",")} and not for ${outside.join(",")}; ${recordText(record)}`,
    );
}

/** The leader's replica; null while the broker does not know yet that it leads. */
export function leaderOf(ledger: Ledger, record: pb.PartitionRecord, log: string): ReplicaInspection | null {
  const node = ledger.node(record.leader);
  if (node === undefined || !node.running || node.brokerEpoch !== record.leaderBrokerEpoch) return null;
  for (const replica of node.replicas)
    if (replica.log === log && replica.role === "leader" && replica.leaderEpoch === record.leaderEpoch) return replica;
  return null;
}
