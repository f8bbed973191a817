import type { Change, MetadataVersions } from "@ottla/metadata";
import type { pb, Uuid } from "@ottla/protocol";
import type { Suspension } from "@ottla/quorum";
import type { ControllerOptions } from "./controller-options.ts";
import type { DigestMismatch } from "./state/digest.ts";

/** The options of `Replica.open`. A replica is one controller's Raft node together with its copy of the replicated state. */
export interface ReplicaOptions extends Omit<ControllerOptions, "version"> {
  readonly directoryId: Uuid;
  /** The cluster id that is stored in the data directory; null if there is none yet. */
  readonly clusterId: string | null;
  /** The range of metadata.version that this node supports. */
  readonly metadataVersions: MetadataVersions;
  /** The directory of a checkpoint that led to a wrong state and must not be used, or null. */
  readonly badCheckpoint: string | null;
}

/** Called as the replicated state changes. */
export interface ReplicaListener {
  /** An entry with these records is committed and replayed. */
  onCommitted(index: number, term: number, records: readonly pb.MetadataRecord[], changes: readonly Change[]): void;
  /** All entries that were committed together have been passed to `onCommitted`. */
  onBatchCommitted(): void;
  /** This controller begins to lead. */
  onLeadershipGained(): void;
  /** This controller no longer leads. */
  onLeadershipLost(): void;
  /** Another controller leads now. */
  onOtherLeader(): void;
  /** The state does not match the log. The replica has stopped. */
  onDigestMismatch(error: DigestMismatch): void;
  /**
   * This controller lacks entries that it had acknowledged, because an old copy of its directory was restored. The replica has stopped; the
   * controller must restart with an empty directory.
   */
  onOutdatedDirectory(suspension: Suspension): void;
  /** A snapshot up to `index` has come from the leader. The replica has stopped; the controller must restart from the snapshot. */
  onSnapshotReceived(index: number): void;
}
