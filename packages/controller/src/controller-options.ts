import type { Address, Attributes, Host, Logger, Session } from "@ottla/host";
import type { MetadataVersions } from "@ottla/metadata";
import type { Uuid } from "@ottla/protocol";
import type { NodeConfig } from "@ottla/settings";
import type { Peer, QuorumStatus, Voters } from "@ottla/quorum";

/** The options of `Controller.start`. */
export interface ControllerOptions {
  /** The machine's clock, disk, network and random numbers, real or simulated. */
  readonly host: Host;
  readonly config: NodeConfig;
  readonly nodeId: number;
  /** `<data.dir>/controller`: the Raft log, the vote and the checkpoints. */
  readonly directory: string;
  /** The id of the cluster that the data directory belongs to; null or absent at the very first start. */
  readonly clusterId?: string | null;
  /** The software version, for the log. */
  readonly version: string;
  /** The levels of `metadata.version` that this node supports. Tests set it to simulate another version of the software. */
  readonly metadataVersions?: MetadataVersions;
  readonly logger: Logger;
  /** Called for errors after which the process must exit: corrupt data, a failed sync, a broken invariant. */
  onFatal(error: Error): void;
  /** The address at which other nodes reach this node's listener. */
  nodeAddress(): Address;
  /** Why the node must not found a cluster now, although its listed voters are ready; null if it may. */
  readonly whyNotFound?: (() => string | null) | undefined;
  /**
   * Opens a session (a two-way stream) to a service of another controller.
   * @param peer has node id -1 when only the address is known, from controller.quorum.bootstrap.servers
   * @param onProgress must be called after each step of connecting
   */
  dial(peer: Peer, service: string, attributes: Attributes, signal: AbortSignal, onProgress: () => void): Promise<Session>;
}

export interface ControllerStatus extends QuorumStatus {
  /** Null until this controller has seen the entry that creates the cluster committed. */
  readonly clusterId: string | null;
}

/** The controller's Raft state, which the simulator checks after every step. */
export interface ControllerInspection {
  readonly directoryId: Uuid;
  readonly role: QuorumStatus["role"];
  readonly term: number;
  readonly leader: number;
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  /** The newest voters in the log, committed or not. */
  readonly voters: Voters;
  /** The digest of the committed state at `appliedIndex`. */
  digest(): Uint8Array;
}
