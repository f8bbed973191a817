import { uuidToText, type Uuid } from "@ottla/protocol";
import { Raft, type AppendWindow, type Limits, type Voters } from "./raft/index.ts";
import { newAppendWindow } from "./append-window.ts";
import { DamagedControllerError } from "./errors.ts";
import { EntryLog } from "./entry-log.ts";
import type { QuorumOptions } from "./options.ts";
import { TICK_MS } from "./ticker.ts";
import { VoteFile } from "./vote-file.ts";

/** What a controller keeps on disk, and the Raft node that was restored from it. */
export interface Storage {
  readonly log: EntryLog;
  readonly votes: VoteFile;
  readonly raft: Raft;
}

/** Opens the log and the vote file and checks that they belong together. Closes both when they do not.
 * @param on `progress` is called when more of the log is on disk or the log has failed, and `fatal` when the node must stop
 * @throws DamagedControllerError when a part is missing or damaged */
export async function openStorage(options: QuorumOptions, on: { progress(): void; fatal(error: Error): void }): Promise<Storage> {
  const { host, directory, logger } = options;
  const path = `${directory}/vote`;
  const [log, votes] = await Promise.allSettled([
    EntryLog.open({ host, directory: `${directory}/raft`, logger, onFatal: (error) => on.fatal(error), onProgress: () => on.progress() }),
    VoteFile.open(host.disk, path),
  ]);
  if (log.status === "fulfilled" && votes.status === "fulfilled") {
    try {
      await finishSnapshotInstall(options, log.value);
      requireComplete(options, log.value, votes.value !== null, path);
      const voteFile = votes.value ?? (await VoteFile.create(host.disk, directory, path));
      const raft = restoreRaft(options, log.value, voteFile);
      requireSameDirectoryId(options, raft.voters?.voters ?? [], voteFile);
      return { log: log.value, votes: voteFile, raft };
    } catch (error) {
      await log.value.close();
      await votes.value?.close();
      throw error;
    }
  }
  if (log.status === "fulfilled") await log.value.close();
  if (votes.status === "fulfilled") await votes.value?.close();
  throw log.status === "rejected" ? log.reason : votes.status === "rejected" ? votes.reason : new Error("unreachable");
}

/**
 * Refuses to start if there are entries but no vote file, or if the log does not continue from the checkpoint (the saved state of the
 * controller).
 */
function requireComplete(options: QuorumOptions, log: EntryLog, hasVote: boolean, votePath: string): void {
  const { index } = options.restored.applied;
  if (!hasVote && (log.lastIndex > 0 || index > 0))
    throw new DamagedControllerError(
      `Cannot start the controller: ${votePath} is missing, although its log goes up to entry ${Math.max(log.lastIndex, index)}, so this node could vote twice in one term. ` +
        `Restore the file from a copy; or, if the cluster has other controllers, remove this node's controller directory (<data.dir>/controller), so that the node copies their state and rejoins as a new voter`,
    );
  if (log.lastIndex < index || log.firstIndex > index + 1)
    throw new DamagedControllerError(
      `Cannot start the controller: its log in ${log.path} holds entries ${log.firstIndex} to ${log.lastIndex}, but the checkpoint holds everything up to ${index}, so entries are missing. ` +
        `Restore the log from a copy; or, if the cluster has other controllers, remove this node's controller directory (<data.dir>/controller), so that the node copies their state and rejoins as a new voter`,
    );
}

/**
 * Refuses to start if this controller is the only voter of its cluster and its directory id has changed. A voter is identified by its node
 * id and directory id, so the controller would not count as that voter, and no leader could be elected.
 */
function requireSameDirectoryId(
  { nodeId, directoryId, directory }: QuorumOptions,
  [voter, ...others]: Voters,
  { restoredVote: { votedFor } }: VoteFile,
): void {
  if (voter === undefined || others.length > 0 || voter.nodeId !== nodeId || voter.directoryId === directoryId) return;
  // The only voter has this node's id, but another directory id. That is harmless if this node returned with an empty disk and is still
  // copying the log: it may have reached an old entry in which its lost directory was the only voter. So refuse only if the vote file holds
  // a vote for that voter, which shows that this is still the voter's own directory.
  if (votedFor?.nodeId !== nodeId || votedFor.directoryId !== voter.directoryId) return;
  throw new Error(
    `Cannot start the controller: it is the only voter of its cluster, with directory id ${uuidToText(voter.directoryId as Uuid)}, but ${directory}/directory-id says ${uuidToText(directoryId)}; write the voter's directory id into that file`,
  );
}

/** Finishes the installation of a snapshot from the leader, by dropping the log entries that it replaces.
 * `installed` says whether the restored checkpoint is such a snapshot, and `applied` is the last entry that the checkpoint includes. */
async function finishSnapshotInstall({ restored: { installed, applied } }: QuorumOptions, log: EntryLog): Promise<void> {
  // A log that begins right after the snapshot has nothing to drop.
  if (!installed || log.firstIndex === applied.index + 1) return;
  const logHasSnapshotIndex = log.firstIndex <= applied.index && applied.index <= log.lastIndex;
  // A log that has the snapshot's last entry with the same term agrees with the snapshot, and is kept (Raft §7).
  if (logHasSnapshotIndex && log.terms.findLast(({ index }) => index <= applied.index)?.term === applied.term) return;
  // Drop the whole log, unless there is a gap between the snapshot and the log's first entry. `requireComplete` reports such a gap.
  if (log.firstIndex <= applied.index + 1) await log.resetTo(applied.index);
}

function restoreRaft(options: QuorumOptions, log: EntryLog, votes: VoteFile): Raft {
  const { nodeId, directoryId, host } = options;
  const { applied, voters } = options.restored;
  const { firstIndex, lastIndex, terms } = log;
  const checkpointVoterSets = voters.length === 0 ? [] : [{ index: applied.index, voters }];
  const voterSets = [
    ...checkpointVoterSets,
    ...log.voterSets.filter(({ index }) => checkpointVoterSets.length === 0 || index > applied.index),
  ];
  // The index and term of the entry before the log's first one; null if the checkpoint does not end exactly there.
  const base = firstIndex === applied.index + 1 ? applied : null;
  const restored = { ...votes.restoredVote, firstIndex, lastIndex, base, voterSets, terms, commitIndex: applied.index };
  const newWindow = (): AppendWindow => newAppendWindow(host.clock);
  return new Raft({ self: { nodeId, directoryId }, limits: limitsOf(options), random: host.random, newWindow, restored });
}

function limitsOf({ heartbeatIntervalMs, electionTimeoutMs }: QuorumOptions): Limits {
  return {
    heartbeatTicks: Math.max(1, Math.round(heartbeatIntervalMs / TICK_MS)),
    electionTicks: Math.max(1, Math.round(electionTimeoutMs / TICK_MS)),
    maxMessageBytes: 1 << 20,
    tailBytes: 4 << 20, // how much of the log stays in memory for followers once it is on disk
  };
}
