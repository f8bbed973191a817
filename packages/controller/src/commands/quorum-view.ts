import type { Quorum } from "@ottla/quorum";
import type { MetadataVersions } from "@ottla/metadata";
import type { pb } from "@ottla/protocol";

/** A read-only view of Raft for the controller's command handlers, which run only on the leader. */
export interface QuorumView {
  readonly nodeId: number;
  readonly term: number;
  readonly commitIndex: number;
  /** The index of the oldest entry that is still in the log. */
  readonly firstIndex: number;
  /** The ids of the nodes that lack entries which were committed several seconds ago. It may name former members. */
  readonly lagging: ReadonlySet<number>;
  /** The voters and the learners. */
  members(): pb.QuorumMember[];
  /** The levels of metadata.version that each connected controller supports, by node id. */
  metadataVersions(): ReadonlyMap<number, MetadataVersions>;
  /** Returns the voters record that results from the requested change.
   * @throws ProtocolError that says why the voters cannot be changed this way */
  changedVoters(call: pb.ChangeVotersCall, current: pb.VotersRecord): pb.VotersRecord;
}

export function quorumViewOf(quorum: Quorum, nodeId: number, lagging: ReadonlySet<number>): QuorumView {
  return {
    nodeId,
    lagging,
    get term() {
      return quorum.status.term;
    },
    get commitIndex() {
      return quorum.status.commitIndex;
    },
    get firstIndex() {
      return quorum.status.firstIndex;
    },
    members: () => quorum.members(),
    metadataVersions: () => quorum.metadataVersions(),
    changedVoters: (call, current) => quorum.changedVoters(call, current),
  };
}
