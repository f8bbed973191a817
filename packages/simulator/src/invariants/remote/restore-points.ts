import type { pb } from "@ottla/protocol";
import { type IsCommitted, outcomesAt } from "@ottla/remote";
import { type CommittedLog, isVisibleAt } from "../committed-log.ts";
import { LatestRecords } from "../latest-records.ts";
import type { Ledger } from "../ledger.ts";
import { Violation } from "../violation.ts";
import { type GroupOffset, GroupOffsets, logOf } from "./group-offsets.ts";
import { openTransactions, remoteDifference } from "./remote-records.ts";
import type { RemoteContent, StoredObjects } from "./stored-objects.ts";

/** The cluster after the entry of a barrier. */
export interface Barrier {
  /** The index of that entry. */
  readonly index: number;
  readonly partitions: ReadonlyMap<string, { readonly leaderEpoch: number; readonly highWatermark: number; readonly startOffset: number }>;
  readonly offsets: ReadonlyMap<string, GroupOffset>;
}

/** Some groups of a run commit arbitrary offsets, and the deletion of records ignores some. */
export interface GroupRoles {
  /** Whether the group commits only offsets that it has reached. */
  readsItsLog(group: string): boolean;
  /** Whether DeleteRecords stays below the group's committed offsets. */
  limitsDeletion(group: string): boolean;
}

export interface PointContext {
  readonly ledger: Ledger;
  readonly objects: StoredObjects;
  readonly barrier: Barrier;
  readonly groups: GroupRoles;
}

/**
 * Checks a restore point against the committed records and the cluster at its barrier (B1 to B5 of docs/internals/invariants.md).
 * @returns the keys of the objects that it needs
 * @throws Violation
 */
export function checkPoint(point: pb.RestorePoint, context: PointContext): ReadonlySet<string> {
  const { ledger, objects, barrier } = context;
  const isCommitted = outcomesAt(point);
  const keys = new Set<string>();
  const cuts = new Map<string, pb.PartitionCut>();
  for (const { cut, upload } of point.partitions) {
    if (cut === undefined) continue;
    const log = logOf(cut);
    const committed = ledger.committedLog(log);
    const where = `${committed.name} in the restore point ${point.barrier}`;
    const content = objects.content(where, upload, cut.startOffset);
    for (const key of content.keys) keys.add(key);
    cuts.set(log, cut);
    const before = barrier.partitions.get(log);
    if (cut.leaderEpoch !== before?.leaderEpoch)
      throw new Violation("B2", `${where} was cut in epoch ${cut.leaderEpoch}, but the barrier was in epoch ${before?.leaderEpoch}`);
    // The offsets of lost records are used again, so the committed log no longer says what was there at the cut.
    if (committed.lastLossEpoch > cut.leaderEpoch) continue;
    if (cut.endOffset < before.highWatermark)
      throw new Violation("B2", `${where} ends at ${cut.endOffset}, but ${before.highWatermark} was committed before the barrier`);
    if (cut.startOffset > committed.logStartOffset)
      throw new Violation("B1", `${where} starts at ${cut.startOffset}, but the log starts at ${committed.logStartOffset}`);
    const difference = remoteDifference(committed, content, cut.startOffset, cut.endOffset);
    if (difference !== null) throw new Violation("B1", `${where}: ${difference}`);
    if (committed.lastLossEpoch >= 0) continue;
    checkTransactions(where, isCommitted, cut, committed, barrier);
    if (committed.compactedTo > cut.startOffset) checkCompacted(where, cut, committed, content, barrier);
  }
  for (const log of barrier.partitions.keys())
    if (!cuts.has(log)) throw new Violation("B2", `the restore point ${point.barrier} lacks ${ledger.nameOf(log)}`);
  checkGroups(point, cuts, context);
  return keys;
}

/** A restore keeps the markers below the cut, and ends the open transactions as `isCommitted` says. */
function checkTransactions(where: string, isCommitted: IsCommitted, cut: pb.PartitionCut, committed: CommittedLog, barrier: Barrier): void {
  const open = openTransactions(committed, cut.endOffset);
  for (const batch of committed.between(cut.startOffset, cut.endOffset)) {
    const { transaction, producerId, baseOffset, decision } = batch;
    if (transaction !== "part") continue;
    const what = `${where} has the offset ${baseOffset} of a transaction of producer ${producerId}`;
    const listed = cut.transactions.find((each) => each.producerId === producerId);
    if (baseOffset < (open.get(producerId)?.baseOffset ?? Infinity)) {
      if (decision?.committed === true && decision.index > barrier.index)
        throw new Violation("B3", `${what} with its commit marker, which was decided after the barrier`);
    } else if (listed === undefined) throw new Violation("B3", `${what}, which is open at the cut and not listed there`);
    else if (isVisibleAt(batch, barrier.index) !== isCommitted(cut, listed))
      throw new Violation("B3", `${what}, which a restore would ${isCommitted(cut, listed) ? "commit" : "abort"}, unlike the controllers`);
  }
}

function checkCompacted(where: string, cut: pb.PartitionCut, committed: CommittedLog, content: RemoteContent, barrier: Barrier): void {
  const latest = new LatestRecords();
  for (const batch of committed.between(0, cut.endOffset)) latest.commit(batch);
  for (const [producerId, first] of openTransactions(committed, cut.endOffset))
    latest.commit({ transaction: isVisibleAt(first, barrier.index) ? "commit" : "abort", producerId, records: [] });
  try {
    latest.check(where, content.batches, cut.startOffset, cut.endOffset);
  } catch (error) {
    throw error instanceof Violation ? new Violation("B5", error.message) : error;
  }
}

function checkGroups(point: pb.RestorePoint, cuts: ReadonlyMap<string, pb.PartitionCut>, context: PointContext): void {
  const { ledger, barrier, groups } = context;
  const restored = new GroupOffsets();
  for (const fact of point.facts) restored.replay(fact);
  for (const [key, { group, log }] of [...barrier.offsets, ...restored.all]) {
    const offset = restored.all.get(key)?.offset;
    const what = `the restore point ${point.barrier} has group ${group} at ${ledger.nameOf(log)}@${offset}`;
    if (offset !== barrier.offsets.get(key)?.offset)
      throw new Violation("B3", `${what}, but at the barrier it was at ${barrier.offsets.get(key)?.offset}`);
    const cut = cuts.get(log);
    if (offset === undefined || cut === undefined || !groups.readsItsLog(group) || ledger.committedLog(log).lastLossEpoch >= 0) continue;
    if (offset > cut.endOffset) throw new Violation("B4", `${what}, but the log ends at ${cut.endOffset}`);
    if (groups.limitsDeletion(group) && offset < cut.startOffset && offset >= (barrier.partitions.get(log)?.startOffset ?? 0))
      throw new Violation("B4", `${what}, but the log starts at ${cut.startOffset} because of a deletion after the barrier`);
  }
}
