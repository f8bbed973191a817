import type { pb } from "@ottla/protocol";
import type { AuditFinding } from "@ottla/remote";
import type { State } from "../state/state.ts";

export const USE_NEW_PREFIX = "give this cluster a new prefix in remote.storage.url";

export function problem(reason: string, about: Partial<Omit<pb.BackupProblem, "reason">> = {}): pb.BackupProblem {
  return { topic: "", partition: -1, nodeId: -1, offsets: undefined, ...about, reason };
}

export function leaderlessPartitions({ topics, brokers }: State): pb.BackupProblem[] {
  const problems: pb.BackupProblem[] = [];
  for (const { name, partitions } of topics.all())
    for (const { partition, leader, replicas } of partitions)
      if (brokers.get(leader)?.fenced !== false)
        problems.push(
          problem(`The partition has no leader; its replicas are on brokers ${replicas.join(", ")}`, { topic: name, partition }),
        );
  return problems;
}

/** One line for the node's log, which describes the first problem and counts the others. */
export function summaryOf(problems: readonly pb.BackupProblem[]): string {
  const [first] = problems;
  if (first === undefined) return "";
  const where = [first.topic === "" ? [] : `${first.topic}-${first.partition}`, first.nodeId === -1 ? [] : `node ${first.nodeId}`].flat();
  const more = problems.length > 1 ? ` (and ${problems.length - 1} more; see ottla backup status)` : "";
  return `${where.length === 0 ? "" : `${where.join(" on ")}: `}${first.reason}${more}`;
}

/** No restore point can be made at the moment, for a reason that is routine if it passes soon, such as a leader election. */
export class BackupDelayedError extends Error {
  override readonly name = "BackupDelayedError";
  readonly problems: readonly pb.BackupProblem[];

  constructor(problems: readonly pb.BackupProblem[]) {
    super(summaryOf(problems));
    this.problems = problems;
  }
}

/** This cluster must not write to the object store. */
export class StoreConflictError extends Error {
  override readonly name: string = "StoreConflictError";
}

/** A new store lacks records of tiered partitions. */
export class IncompleteStoreError extends StoreConflictError {
  override readonly name = "IncompleteStoreError";
  readonly problems: readonly pb.BackupProblem[];
  readonly missing: readonly AuditFinding[];

  constructor(message: string, problems: readonly pb.BackupProblem[], missing: readonly AuditFinding[]) {
    super(message);
    this.problems = problems;
    this.missing = missing;
  }
}
