import type { Uuid } from "@ottla/protocol";
import type { Voters } from "./raft/index.ts";
import type { Handshake } from "./handshake.ts";
import type { Peer } from "./options.ts";

/**
 * Returns advice for the operator if half of the voters or more have lost their directories, so that no leader can be elected; otherwise
 * null.
 * @param running the directory ids of the running controllers, by node id
 */
export function lostMajorityAdvice(voters: Voters, running: ReadonlyMap<number, Uuid>): string | null {
  // A voter that is not running is assumed to still have its directory.
  const lost = voters.filter(({ nodeId, directoryId }) => (running.get(nodeId) ?? directoryId) !== directoryId).map(({ nodeId }) => nodeId);
  if (2 * lost.length < voters.length) return null;
  const cause =
    lost.length === 1
      ? `controller ${lost.join()} has restarted with a new controller directory`
      : `controllers ${lost.join(", ")} have restarted with new controller directories`;
  return `${cause}, so the voters ${voters.map(({ nodeId }) => nodeId).join(", ")} have no majority and can elect no leader; a controller can vote only with its previous directory, so put that back if it still exists; otherwise stop all controllers, and run ottla controller recover on a node that has kept its controller directory, such as this node`;
}

/**
 * Returns advice for the operator if this controller is empty (has no log) and half of the voters or more are empty too, so that the
 * cluster may have lost its majority; null otherwise. An empty controller knows the voters only from controller.quorum.voters (`listed`).
 * @param connected the handshakes of the connected controllers, by node id
 */
export function emptyMajorityAdvice(nodeId: number, listed: readonly Peer[], connected: ReadonlyMap<number, Handshake>): string | null {
  const nonEmpty = listed.filter((peer) => connected.get(peer.nodeId)?.empty === false).map((peer) => peer.nodeId);
  const empty = listed.filter((peer) => peer.nodeId === nodeId || connected.get(peer.nodeId)?.empty === true).map((peer) => peer.nodeId);
  if (nonEmpty.length === 0 || 2 * empty.length < listed.length) return null;
  return `controllers ${empty.join(", ")} have empty controller directories, so controller ${nonEmpty.join(", ")} may have no majority to elect a leader; check the log of controller ${nonEmpty.join(", ")}, which says what to do if the majority is lost`;
}
