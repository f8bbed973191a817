import { onAbort } from "@ottla/host";
import { assert, type pb } from "@ottla/protocol";
import type { Proposer } from "../commands/proposer.ts";
import type { PendingEntry } from "../state/pending-entry.ts";
import type { State } from "../state/state.ts";

/**
 * Lets `decide` write to the next entry of the controllers' log, and resolves with the result of `decide` once that entry is committed.
 * @param decide must not throw
 * @param signal must abort when this controller loses the leadership, because the promise would otherwise never settle
 */
export function commit<Result>(proposer: Proposer, signal: AbortSignal, decide: (entry: PendingEntry) => Result): Promise<Result> {
  return new Promise((resolve, reject) => {
    if (signal.aborted) return reject(signal.reason);
    const stopListening = onAbort(signal, () => reject(signal.reason));
    const refuse = (error: Error): void => {
      stopListening();
      reject(error);
    };
    const queued = proposer.submit({
      bytes: 0,
      deadlineMs: Infinity,
      startsEntry: false,
      decide(entry) {
        if (signal.aborted) return () => {};
        const result = decide(entry);
        return () => {
          stopListening();
          resolve(result);
        };
      },
      expire: () => {},
      refuse,
    });
    if (!queued) refuse(new Error("The controller's command queue is full"));
  });
}

/** The BackupRecord of a cluster that is known to have one. */
export function backupOf({ backup }: State): pb.BackupRecord {
  assert(backup !== null, "the cluster has not claimed an object store");
  return backup;
}

export function changeBackup(entry: PendingEntry, change: (before: pb.BackupRecord) => Partial<pb.BackupRecord>): pb.BackupRecord {
  const before = backupOf(entry.state);
  const value = { ...before, ...change(before) };
  entry.write({ case: "backup", value });
  return value;
}
