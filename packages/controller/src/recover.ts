import { metadataVersions } from "@ottla/metadata";
import { join } from "node:path";
import type { Address, Host, Logger } from "@ottla/host";
import { pb, uuidToBytes } from "@ottla/protocol";
import { Checkpoints } from "./checkpoint/checkpoints.ts";
import { directoryIdOf, moveDirectoryAside } from "./controller-directory.ts";
import { type LogPosition, salvageEntries, VoteFile } from "@ottla/quorum";
import { lastLostSchemaId } from "./cluster/clock-counters.ts";
import { checkMetadataVersionOfState } from "./cluster/metadata-version.ts";
import { installState } from "./install-state.ts";
import { sameDigest } from "./state/digest.ts";
import { State } from "./state/state.ts";

export interface RecoveryOptions {
  readonly host: Host;
  readonly nodeId: number;
  /** `<data.dir>/controller` of a stopped node. */
  readonly directory: string;
  /** The address at which other nodes reach the node's listener. */
  readonly address: Address;
  /** Recover even if entries are missing, or may be: other controllers may have committed entries that this one never got. */
  readonly acceptLoss: boolean;
  readonly logger: Logger;
}

export interface RecoveredController {
  readonly clusterId: string;
  /** The last entry that was recovered. */
  readonly keptIndex: number;
  /** The last entry of the damaged log. */
  readonly lastIndex: number;
  /**
   * The voters before the recovery. Entries after `keptIndex` that only they have are lost, and their controller directories must be
   * removed before they start again.
   */
  readonly formerVoters: readonly number[];
  /** Where the old directory was moved to. */
  readonly aside: string;
}

/**
 * Makes a stopped controller the only voter of its cluster, with the state that can still be read from its checkpoints and log. This is for
 * clusters that have lost the majority of their controllers for good, and for a single controller whose log or vote is damaged. The old
 * directory is kept beside the new one.
 * @throws Error when no state can be restored; and, unless `acceptLoss` is set, when entries are unreadable or other voters may have more
 */
export async function recoverController(options: RecoveryOptions): Promise<RecoveredController> {
  const { host, nodeId, directory, address, acceptLoss } = options;
  const salvaged = await salvage(options);
  const { state, last, lastIndex } = salvaged;
  const clusterId = state.cluster?.clusterId;
  if (clusterId === undefined)
    throw new Error(
      `Cannot recover the controller in ${directory}: it has no valid checkpoint, and its log has no readable entry that creates the cluster`,
    );
  const formerVoters = state.voters.map((voter) => voter.nodeId);
  const others = formerVoters.filter((voter) => voter !== nodeId);
  const unreadableText = lastIndex > last.index ? `entries ${last.index + 1} to ${lastIndex} of its log cannot be read` : null;
  const otherVotersText = others.length > 0 ? `controllers ${others.join(", ")} are voters too and may have more entries` : null;
  if (!acceptLoss && (unreadableText !== null || otherVotersText !== null))
    throw new Error(
      `Cannot recover the controller in ${directory} without loss: ${[unreadableText, otherVotersText].filter((why) => why !== null).join("; ")}. Pass --accept-loss to continue with the state up to entry ${last.index}`,
    );
  const aside = await moveDirectoryAside(host, directory);
  // The directory is new, so this gives it a new id.
  const directoryId = await directoryIdOf(host, directory);
  const voter: pb.Voter = { nodeId, directoryId: uuidToBytes(directoryId), host: address.host, port: address.port };
  // Makes this node the only voter. `replay` applies a record to the state; its second argument collects the changes, which are not needed
  // here.
  state.replay({ record: { case: "voters", value: { voters: [voter], replacing: [] } } }, []);
  // Even a whole log may be that of a backup. Clients and records may hold the schema ids that were given after it.
  const { ids } = state.schemas;
  state.replay({ record: { case: "schemaIds", value: { ...ids, lastId: lastLostSchemaId(ids.lastId, host.clock.wallMs()) } } }, []);
  // The recovered controller continues in a term that is newer than its last recovered entry and its last vote.
  const term = Math.max(last.term, salvaged.votedTerm) + 1;
  // The change of voters above counts as one more entry.
  await installState(host, directory, state, { index: last.index + 1, term });
  return { clusterId, keptIndex: last.index, lastIndex, formerVoters, aside };
}

interface Salvaged {
  readonly state: State;
  /** The last entry included in `state`. */
  readonly last: LogPosition;
  /** The last entry of the log, readable or not. */
  readonly lastIndex: number;
  readonly votedTerm: number;
}

/** Restores the newest usable checkpoint and replays the readable log entries after it. */
async function salvage({ host, directory, logger }: RecoveryOptions): Promise<Salvaged> {
  const changesPerCheckpoint = Number.MAX_SAFE_INTEGER; // no checkpoint is written here
  const checkpoints = new Checkpoints(host, directory, changesPerCheckpoint, logger);
  const checkpointToSkip = null;
  const restored = await checkpoints.restore(checkpointToSkip);
  await checkpoints.close();
  const state = restored?.state ?? new State();
  let last: LogPosition = { index: restored?.appliedIndex ?? 0, term: restored?.appliedTerm ?? 0 };
  const onFatal = (error: Error): void => logger.error({ error }, "Cannot read the controller's log");
  const { entries, lastIndex } = await salvageEntries(
    { host, directory: join(directory, "raft"), logger, onFatal, onProgress: () => {} },
    last.index,
  );
  for (const { index, term, data } of entries) {
    // An entry without data only marks the beginning of a term.
    if (data.length > 0) {
      const { digest, records } = pb.Entry.decode(data);
      // An entry with records carries the digest (a hash) of the state that they must be applied to. Stop at the first entry that expects
      // another state.
      if (records.length > 0 && !sameDigest(digest, state.digest)) break;
      for (const record of records) state.replay(record, []);
    }
    last = { index, term };
  }
  // Throws if this node does not support the state's metadata.version.
  checkMetadataVersionOfState(state, metadataVersions);
  return { state, last, lastIndex: Math.max(lastIndex, last.index), votedTerm: await votedTerm(host, directory) };
}

/**
 * The term of the last vote; 0 if it cannot be read. Forgetting a vote is safe here: the recovered controller gets a new directory id,
 * which makes it a new voter, so no voter votes twice in one term.
 */
async function votedTerm({ disk }: Host, directory: string): Promise<number> {
  const votes = await VoteFile.open(disk, join(directory, "vote")).catch(() => null);
  await votes?.close();
  return votes?.restoredVote.term ?? 0;
}
