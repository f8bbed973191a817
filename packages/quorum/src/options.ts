import type { Address, Attributes, Host, Logger, Session } from "@ottla/host";
import type { MetadataVersions } from "@ottla/metadata";
import type { Uuid } from "@ottla/protocol";
import type { LogPosition, Voters } from "./raft/index.ts";
import type { QuorumListener } from "./listener.ts";
import type { SnapshotSink, SnapshotSource } from "./snapshot/types.ts";

/** A controller and the address of its listener for other nodes. */
export interface Peer {
  /** {@link UNKNOWN_NODE} if only the address is known. */
  readonly nodeId: number;
  readonly address: Address;
}

export const UNKNOWN_NODE = -1;

/** What the caller has restored from its checkpoint before the quorum is opened. */
export interface RestoredState {
  /** The last entry that the checkpoint includes, (0, 0) without a checkpoint. Later committed entries are delivered again. */
  readonly applied: LogPosition;
  /** Whether the checkpoint is a snapshot from the leader. It may then be ahead of the log, whose entries are replaced by it. */
  readonly installed: boolean;
  /** The voters in the checkpoint; empty when it names none. */
  readonly voters: Voters;
}

/** The settings and callbacks with which a controller opens its Raft node, the `Quorum`. */
export interface QuorumOptions {
  readonly host: Host;
  /** The directory with the file `vote` and the log `raft/`. */
  readonly directory: string;
  readonly nodeId: number;
  readonly directoryId: Uuid;
  /**
   * controller.quorum.voters: the controllers that bootstrap the cluster together, including this one; empty for a node that joins a
   * cluster.
   */
  readonly listed: readonly Peer[];
  /** controller.quorum.bootstrap.servers: addresses of controllers whose cluster this node joins. */
  readonly bootstrap: readonly Address[];
  /** The addresses of the voters according to the replicated state. */
  addresses(): readonly Peer[];
  /** The nodes that become voters once their new directories have caught up, according to the replicated state. */
  replacing?(): readonly number[];
  /** Decodes the addresses of the voters from the data of a log entry that changes the voters. */
  addressesIn(data: Uint8Array): readonly Peer[];
  /** The address at which other nodes reach this one. */
  nodeAddress(): Address;
  /** Null while this node belongs to no cluster. A node with a cluster id never founds another cluster. */
  clusterId(): string | null;
  /** Why the node must not found a cluster now, although its listed voters are ready; null if it may. */
  readonly whyNotFound?: (() => string | null) | undefined;
  /** The levels of metadata.version that this controller supports. */
  readonly metadataVersions: MetadataVersions;
  /** Encodes the first entry of a new cluster with these voters and this level of metadata.version. */
  encodeFoundingEntry(voters: Voters, level: number): Uint8Array;
  readonly electionTimeoutMs: number;
  readonly heartbeatIntervalMs: number;
  readonly restored: RestoredState;
  readonly logger: Logger;
  /** Called when this node must stop, for instance after a failed sync. */
  onFatal(error: Error): void;
  /** Opens a session (a two-way stream) to a service of another controller.
   * @param onProgress must be called after each step of connecting */
  dial(peer: Peer, service: string, attributes: Attributes, signal: AbortSignal, onProgress: () => void): Promise<Session>;
  /** The replicated state machine, which receives the committed entries. */
  readonly listener: QuorumListener;
  /** Returns the state to send to a controller that needs trimmed entries. */
  readonly snapshotSource: () => SnapshotSource;
  /** Stores a snapshot that the leader sends. */
  readonly snapshotSink: SnapshotSink;
}

export interface QuorumStatus {
  readonly role: "leader" | "follower" | "candidate";
  readonly term: number;
  /** -1 when unknown. */
  readonly leader: number;
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly commitIndex: number;
  /** The current voters, sorted by node id; empty while this node knows of no cluster. */
  readonly voters: Voters;
  /** Why no cluster can be founded or joined yet, one sentence for each reason; empty once this node belongs to a cluster. */
  readonly waitingFor: readonly string[];
  /** How this node's settings differ from the cluster that it belongs to, one sentence for each difference. */
  readonly concerns: readonly string[];
}
