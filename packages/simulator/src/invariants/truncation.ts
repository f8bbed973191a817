import type { WrittenBatch } from "../disk/replica-log.ts";
import type { Removal } from "../disk/replica-logs.ts";
import type { Ledger } from "./ledger.ts";
import { Violation } from "./violation.ts";

/**
 * Checks that a replica never truncates committed records (P13 of docs/internals/invariants.md).
 *
 * These removals are allowed, because no other replica relies on the log:
 * - The node's files were damaged. It truncates its logs at the damage, and leaves ISR and ELR until it has caught up (invariant P9).
 * - The write of the batches has failed. Other replicas may have committed them meanwhile.
 * - The partition is not assigned to the node, which therefore removes its log.
 * - The node is neither in ISR nor in ELR, and the whole directory is removed: the partition was moved away and assigned to the node again
 *   before the old log was removed.
 * - The node is neither in ISR nor in ELR, and its log ends in the part that other replicas have compacted. It starts with an empty log,
 *   because the tombstones that it lacks may have been removed.
 * - A starting node finds batches that survived a power failure unsynced, while the save of their leader epoch did not.
 * - The node was elected without all uploaded records, and replaces its log by them (B15).
 * @param ledger the data that all checks share: what was `observed` on the nodes, the metadata that the controllers have committed, and the
 * committed records of each partition
 * @param log the key of the partition: its topic id and number
 * @throws Violation
 */
export function checkTruncation(ledger: Ledger, nodeId: number, log: string, removed: readonly WrittenBatch[], how: Removal): void {
  const committed = ledger.committedLog(log);
  const first = removed[0];
  if (first === undefined) return;
  // Make the next check of the invariants verify this node's log again, from the first removed offset on.
  committed.verifyAgain(nodeId, first.baseOffset);
  ledger.changedLogs.add(log);
  if (how === "failed write") return;
  // The partition's metadata: its replicas, ISR and ELR.
  const record = ledger.metadata.partitions.get(log)?.record;
  if (ledger.observed.damaged(nodeId) || record?.replicas.includes(nodeId) !== true) return;
  if (committed.awaitsRefill && record.leader === nodeId) return;
  // While a partition has no leader, `lastEligible` lists the replicas that were in the ISR or ELR when it last had one.
  const mayLead = [...record.isr, ...record.elr, ...record.lastEligible].includes(nodeId);
  const endOffset = ledger.observed.replicaLog(nodeId, log)?.endOffset ?? 0;
  if (!mayLead && (how === "directory" || endOffset < committed.compactedTo)) return;
  const isStarting = ledger.node(nodeId)?.brokerEpoch === null;
  const mayLackUnsynced = !mayLead || ledger.observed.acknowledgesUnsynced;
  if (isStarting && mayLackUnsynced && removed.every(({ survivedUnsynced }) => survivedUnsynced === true)) return;
  // The start offset may have moved in the same step, so that earlier batches were removed.
  for (const replica of ledger.node(nodeId)?.replicas ?? []) if (replica.log === log) ledger.onLocalStart(nodeId, log, replica.startOffset);
  const lost = removed.find((batch) => batch.lastOffset >= committed.startOffset && committed.isCommitted(batch));
  if (lost !== undefined)
    throw new Violation(
      "P13",
      `node ${nodeId} truncated ${committed.name} at ${first.baseOffset}; ${lost.baseOffset} to ${lost.lastOffset} of epoch ${lost.leaderEpoch} is committed (up to ${committed.highWatermark})`,
    );
}
