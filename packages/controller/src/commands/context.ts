import type { MetadataVersions } from "@ottla/metadata";
import type { pb } from "@ottla/protocol";
import type { NodeConfig } from "@ottla/settings";
import type { ActiveBackup } from "../backup/active-backup.ts";
import type { DiskReports } from "../balance/disk-reports.ts";
import type { MemberWatch } from "../groups/members.ts";
import type { ShareMembers } from "../groups/share/members.ts";
import type { UnusedGroups } from "../groups/unused-groups.ts";
import type { PendingEntry } from "../state/pending-entry.ts";
import type { EndingTransactions } from "../transactions/ending-transactions.ts";
import type { OffsetLeases } from "../transactions/offset-leases.ts";
import type { QuorumView } from "./quorum-view.ts";

/** The inputs of the controller's decisions other than the replicated state. */
export interface Environment {
  readonly config: NodeConfig;
  /** The levels of metadata.version that this node supports. */
  readonly metadataVersions: MetadataVersions;
  /** Brokers that are elected leader only if no other replica can lead, because they are demoted, or have old metadata or a full disk. */
  readonly lastResortLeaders: { has(nodeId: number): boolean };
  readonly disks: DiskReports;
  /** Whether this controller has started from a stored log. It cannot tell that from a backup, after which more was decided. */
  readonly mayBeRestored: boolean;
}

/** The inputs for deciding one command. */
export interface Context extends Environment {
  /** The handler reads `entry.state` and writes its records to this entry. */
  readonly entry: PendingEntry;
  /** The broker that sent the command. */
  readonly nodeId: number;
  readonly quorum: QuorumView;
  readonly voterCount: number;
  /**
   * Whether the handler may postpone the command by throwing `RetryLaterError`, for example until more brokers are live, a transaction's
   * markers are written, or a member's assignment changes. It is false once the command has waited long enough, and the handler should then
   * respond with what it has.
   */
  readonly mayWait: boolean;
  /** Whether the empty group id is valid, as it is for clients of Kafka's protocol. */
  readonly allowEmptyGroup: boolean;
  /**
   * The last heartbeat of each group member, and the member ids given to clients that have yet to join. Kept only in the leader's memory.
   */
  readonly memberWatch: MemberWatch;
  /** The members of share groups. Kept only in the leader's memory. */
  readonly shareMembers: ShareMembers;
  /** The partitions that have confirmed writing their transaction markers. Kept only in the leader's memory. */
  readonly endingTransactions: EndingTransactions;
  readonly offsetLeases: OffsetLeases;
  readonly unusedGroups: UnusedGroups;
  /** Null unless the cluster has, or has had, a backup. */
  readonly backup: ActiveBackup | null;
  /** The group member that commits or fetches offsets, if the client names one. */
  readonly member: pb.GroupMember | undefined;
  /** The client whose request the broker relays. */
  readonly requester: pb.Requester | undefined;
  /** Whether the broker has an open session with this controller. */
  isConnected(nodeId: number): boolean;
}

/** Thrown when a command cannot be decided yet. The command is retried once the thing that `waitKey` names has changed. */
export class RetryLaterError extends Error {
  override readonly name = "RetryLaterError";
  /** Names the thing that must change, such as {@link LIVE_BROKERS} or a group. */
  readonly waitKey: string;

  constructor(awaited: string) {
    super(`The command waits for ${awaited}`);
    this.waitKey = awaited;
  }
}

/** The wait key of a command that needs another broker to become live. */
export const LIVE_BROKERS = "live brokers";
