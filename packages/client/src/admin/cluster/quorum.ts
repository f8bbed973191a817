import { type pb, uuidFromBytes, uuidToText } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import type { QuorumDescription, QuorumMember } from "./api.ts";

export async function describeQuorum(cluster: Cluster, limits: CallLimits): Promise<QuorumDescription> {
  const { leaderId, term, commitIndex, firstIndex, members, laggingIds, nearLimits } = await cluster.call(
    "describeQuorum",
    { case: "describeQuorum", value: {} },
    limits,
  );
  return {
    leaderId,
    term,
    commitIndex,
    firstIndex,
    members: members.map(toMember),
    ...(laggingIds.length > 0 && { laggingIds }),
    ...(nearLimits.length > 0 && { nearLimits }),
  };
}

export async function changeVoters(
  cluster: Cluster,
  change: pb.ChangeVotersCall_Change,
  nodeId: number,
  limits: CallLimits,
): Promise<QuorumMember[]> {
  const { members } = await cluster.call("changeVoters", { case: "changeVoters", value: { change, nodeId } }, limits);
  return members.map(toMember);
}

function toMember({ nodeId, directoryId, voter, host, port, matchIndex, silentMs }: pb.QuorumMember): QuorumMember {
  return {
    nodeId,
    directoryId: directoryId.length === 0 ? "" : uuidToText(uuidFromBytes(directoryId)),
    voter,
    host,
    port,
    matchIndex,
    silentMs,
  };
}
