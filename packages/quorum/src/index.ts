// The Raft quorum of the controllers. `Quorum` is one Raft node with its disk and network.
export { Quorum } from "./quorum.ts";
// `UNKNOWN_NODE` is the node id of a peer of which only the address is known.
export { type Peer, type QuorumOptions, type QuorumStatus, UNKNOWN_NODE } from "./options.ts";
export type { CommittedEntry } from "./listener.ts";
// A `Suspension` says that a voter lacks entries that it had acknowledged, because an old copy of its directory was restored.
export type { LogPosition, Suspension, Voters } from "./raft/index.ts";
export { DamagedControllerError, NotLeaderError, VoterChangeError } from "./errors.ts";
// Converts the voters of a metadata record to those of Raft.
export { votersIn } from "./voter-change.ts";
// Snapshots: the size of the hash that verifies one, where a follower stores one (sink), and where the leader reads one (source).
export { DIGEST_BYTES } from "./snapshot/facts.ts";
export type { SnapshotSink, SnapshotSource } from "./snapshot/types.ts";
// Reads the entries of a log that may be damaged, up to the first unreadable one.
export { salvageEntries } from "./entry-log.ts";
// The file that stores a controller's term and vote.
export { VoteFile } from "./vote-file.ts";
