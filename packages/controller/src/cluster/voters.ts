import { nearLimits } from "@ottla/metadata";
import { formatAddress, type pb, ProtocolError } from "@ottla/protocol";
import { foundsAlone } from "@ottla/settings";
import type { PendingEntry } from "../state/pending-entry.ts";
import type { Context } from "../commands/context.ts";
import type { QuorumView } from "../commands/quorum-view.ts";
import { writeEvent } from "./events.ts";
import { boundUsages } from "../bound-usages.ts";

/** Adds, removes or replaces one voter. An entry may hold only one voters record, because Raft takes its voters from the entry. */
export function changeVoters({ entry, quorum, config }: Context, call: pb.ChangeVotersCall): pb.ChangeVotersAnswer {
  const record = quorum.changedVoters(call, entry.state.votersRecord);
  const members = quorum.members();
  if (record.voters.length > entry.state.voters.length && foundsAlone(config)) {
    const list = members.map((member) => `${member.nodeId}@${formatAddress(member)}`).join(",");
    throw new ProtocolError(
      "INVALID_REQUEST",
      `Cannot add controller ${call.nodeId} to the voters: the settings of node ${quorum.nodeId} name no other voter, so it would found a second cluster if it lost its disk; first restart node ${quorum.nodeId} with controller.quorum.voters=${list}, and keep that setting`,
    );
  }
  writeVoters(entry, quorum, record, "an operator asked for it");
  const { voters } = entry.state;
  return {
    members: voters.map((voter) => {
      const member = members.find((each) => each.nodeId === voter.nodeId);
      return { matchIndex: member?.matchIndex ?? 0, silentMs: member?.silentMs ?? -1, ...voter, voter: true };
    }),
  };
}

/** Writes the new set of voters, and a cluster event that gives the reason `why`. */
export function writeVoters(entry: PendingEntry, { nodeId }: Pick<QuorumView, "nodeId">, record: pb.VotersRecord, why: string): void {
  const before = entry.state.voters.map((voter) => voter.nodeId);
  entry.write({ case: "voters", value: record });
  const after = record.voters.map((voter) => voter.nodeId);
  writeEvent(entry, "voters", { nodeId }, `The voters are [${after.join(", ")}] instead of [${before.join(", ")}]: ${why}`);
}

export function describeQuorum({ quorum, entry, config, shareMembers }: Context): pb.DescribeQuorumAnswer {
  const { nodeId, term, commitIndex, firstIndex } = quorum;
  const members = quorum.members();
  const laggingIds = members.map((member) => member.nodeId).filter((id) => quorum.lagging.has(id));
  const limits = boundUsages(entry.state, shareMembers, config);
  return { leaderId: nodeId, term, commitIndex, firstIndex, members, laggingIds, nearLimits: nearLimits(limits, nodeId), limits };
}
