import type { Voters } from "./raft/index.ts";
import { type Handshake, voterListText } from "./handshake.ts";
import type { Peer } from "./options.ts";

interface ThisNode {
  readonly nodeId: number;
  /** The entries of its controller.quorum.voters. */
  readonly listed: readonly Peer[];
}

/** Describes how controller.quorum.voters differs from the actual voters; null when it does not, or is not set.
 * @param addresses the addresses of the voters according to the replicated state
 * @param replacing the nodes that will become voters by themselves */
export function voterListProblem(
  { nodeId, listed }: ThisNode,
  voters: Voters,
  addresses: readonly Peer[],
  replacing: readonly number[],
): string | null {
  if (listed.length === 0 || voters.length === 0) return null;
  const listedIds = new Set(listed.map((peer) => peer.nodeId));
  if (listedIds.size === voters.length && voters.every((voter) => listedIds.has(voter.nodeId))) return null;
  const expected = new Set([...voters.map((voter) => voter.nodeId), ...replacing]);
  if (listedIds.size === expected.size && [...expected].every((id) => listedIds.has(id))) return null;
  const isVoter = voters.some((voter) => voter.nodeId === nodeId);
  const voterAddresses = addresses.filter((peer) => voters.some((voter) => voter.nodeId === peer.nodeId));
  const actualVoters =
    voterAddresses.length === voters.length ? voterListText(voterAddresses) : voters.map((voter) => voter.nodeId).join(",");
  const observerHint = isVoter
    ? ""
    : `, and controller ${nodeId} follows them without a vote (ottla controller add ${nodeId} makes it a voter)`;
  return `controller.quorum.voters of node ${nodeId} is ${voterListText(listed)}, but the voters of the cluster are ${actualVoters}${observerHint}; correct controller.quorum.voters of node ${nodeId}`;
}

/**
 * Describes the problem that other controllers accept streams from this node but open none to it, probably because it advertises a wrong
 * address.
 * @param from the node ids of those controllers
 */
export function addressProblem(nodeId: number, { host, port }: Peer["address"], from: readonly number[]): string {
  return `controller ${from.join(", ")} responds, but does not connect back to this controller ${nodeId}, which advertises ${host}:${port}; if that address is wrong, correct node.advertised.listeners, or this node's entry in controller.quorum.voters`;
}

/** Whether another controller has a different controller.quorum.voters. An empty list does not count as different. */
export function voterListsDiffer({ listed }: Handshake, own: readonly Peer[]): boolean {
  return listed !== "" && own.length > 0 && listed !== voterListText(own);
}
