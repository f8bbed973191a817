import { join } from "node:path";
import type { Host } from "@ottla/host";
import { type LogPosition, VoteFile } from "@ottla/quorum";
import { CheckpointDirectory } from "./checkpoint/directory.ts";
import type { State } from "./state/state.ts";

/** Writes a state into a controller directory that has no log, as the state after the entry at `position`. */
export async function installState(host: Host, directory: string, state: State, { index, term }: LogPosition): Promise<void> {
  const votes = await VoteFile.create(host.disk, directory, join(directory, "vote"));
  await votes.save({ term, votedFor: null });
  await votes.close();
  const checkpoint = new CheckpointDirectory(host, join(directory, "checkpoint-a"));
  // `installed` marks the checkpoint like a snapshot from a leader, so that the new, empty log begins after its index.
  await checkpoint.rewrite({ appliedIndex: index, appliedTerm: term, digest: state.digest, installed: true, facts: [...state.facts()] });
  await checkpoint.close();
}
