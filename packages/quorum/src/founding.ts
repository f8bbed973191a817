import type { MetadataVersions } from "@ottla/metadata";
import type { Uuid } from "@ottla/protocol";
import type { Voters } from "./raft/index.ts";
import { voterListText, type Handshake } from "./handshake.ts";
import type { Link } from "./link.ts";
import type { Peer } from "./options.ts";
import { voterListsDiffer } from "./voter-list-problems.ts";

/** Whether an empty controller (one without log entries or a cluster id) may found, that is bootstrap, a new cluster. */
export type FoundingState =
  /**
   * The controller may found the cluster with these voters. `term` is the highest term of the other voters, and the founding must use a
   * later one. `level` is the highest metadata.version that every voter supports.
   */
  | { readonly kind: "ready"; readonly voters: Voters; readonly term: number; readonly level: number }
  /** The controller must wait. Each string says what it waits for, or what is misconfigured. */
  | { readonly kind: "wait"; readonly reasons: readonly string[] };

export interface FoundingOptions {
  readonly nodeId: number;
  readonly directoryId: Uuid;
  /** controller.quorum.voters. */
  readonly listed: readonly Peer[];
  /** Whether controller.quorum.bootstrap.servers is set. */
  readonly hasBootstrapServers: boolean;
  /** Why the node forbids founding a cluster now; null if it does not. */
  readonly objection: string | null;
  readonly metadataVersions: MetadataVersions;
  /**
   * The connections to the other controllers, by node id. A link's `handshake` is what the peer said about itself; null while it is not
   * connected.
   */
  links(): ReadonlyMap<number, Link>;
}

/**
 * Decides whether this node may found a cluster now. Only the listed voter with the lowest node id may, and only while it is connected to
 * all others and each of them is empty and lists the same voters. These rules keep a voter that has lost its disk from founding a second
 * cluster: the other voters are then either not empty or not reachable.
 */
export function checkFounding(options: FoundingOptions, clusterId: string | null): FoundingState {
  const { nodeId, directoryId, listed, hasBootstrapServers, objection, metadataVersions, links } = options;
  if (clusterId !== null)
    return wait([
      `this node belongs to cluster ${clusterId}, but its controller is empty: it waits to receive the state from the other controllers`,
    ]);
  if (!listed.some((peer) => peer.nodeId === nodeId))
    return wait([
      hasBootstrapServers
        ? "this controller joins an existing cluster: it waits to receive the state from the controllers in controller.quorum.bootstrap.servers"
        : `controller.quorum.voters (${voterListText(listed)}) does not name this node: it waits to receive the state from those voters`,
    ]);
  if (objection !== null) return wait([objection]);
  const ownList = voterListText(listed);
  const voters = [{ nodeId, directoryId: directoryId as string }];
  const waitingFor: string[] = [];
  let term = 0;
  let level = metadataVersions.max;
  for (const peer of listed) {
    if (peer.nodeId === nodeId) continue;
    const link = links().get(peer.nodeId);
    const theirs = link?.handshake ?? null;
    if (theirs === null) waitingFor.push(unreachableReason(peer, link?.failure ?? null));
    else if (!theirs.empty) waitingFor.push(alreadyInClusterReason(theirs, listed));
    else if (theirs.listed !== ownList) waitingFor.push(differentListReason(theirs, nodeId, ownList));
    else {
      voters.push({ nodeId: peer.nodeId, directoryId: theirs.directoryId });
      term = Math.max(term, theirs.term);
      level = Math.min(level, theirs.metadataVersions.max);
    }
  }
  if (waitingFor.length > 0) return wait(waitingFor);
  const lowest = Math.min(...listed.map((peer) => peer.nodeId));
  if (lowest !== nodeId) return wait([`controller ${lowest}, which has the lowest node id in ${ownList}, must found the cluster`]);
  return { kind: "ready", voters: voters.toSorted((one, other) => one.nodeId - other.nodeId), term, level };
}

function wait(waitingFor: readonly string[]): FoundingState {
  return { kind: "wait", reasons: waitingFor };
}

function unreachableReason({ nodeId, address: { host, port } }: Peer, failure: string | null): string {
  return `a cluster is founded only when every voter is reachable; controller ${nodeId} at ${host}:${port} cannot be reached${failure === null ? "" : ` (${failure})`}`;
}

function alreadyInClusterReason(theirs: Handshake, ownList: readonly Peer[]): string {
  const { nodeId, clusterId, listed } = theirs;
  const lists = voterListsDiffer(theirs, ownList)
    ? `; its controller.quorum.voters is ${listed}, this one's is ${voterListText(ownList)}: correct the one that is wrong`
    : "";
  return `controller ${nodeId} belongs to a cluster already${clusterId === null ? "" : ` (${clusterId})`}: this controller is empty and waits to receive the state of that cluster instead of founding a new one${lists}`;
}

function differentListReason(theirs: Handshake, nodeId: number, ownList: string): string {
  return `controller.quorum.voters differs: controller ${theirs.nodeId} lists ${theirs.listed === "" ? "nobody" : theirs.listed}, this controller ${nodeId} lists ${ownList}; give every voter the same list`;
}
