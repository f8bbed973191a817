import type { Change } from "@ottla/metadata";
import type { pb } from "@ottla/protocol";

export interface BackupStatus {
  readonly url: string;
  readonly lagMs: number;
  readonly lacksNewestPoint: boolean;
  readonly problems: readonly pb.BackupProblem[];
  readonly warnings: readonly string[];
  readonly checkedMs: number;
  readonly verifiedMs: number;
  readonly isWorking: boolean;
}

export type BackupAction = keyof pb.AlterBackupCall;

/** The backup work of the active controller. An instance lasts from the controller's election until it loses the leadership. */
export interface ActiveBackup {
  /** Null if no node is known to have remote.storage.url. */
  status(): BackupStatus | null;
  onReport(nodeId: number, command: pb.ReportBackupCommand): void;
  /** Why an upload must not be committed now; null if it may. */
  whyRejectUpload(nodeId: number, generation: number, change: pb.RemoteLogChange): string | null;
  /** Starts the work that an operator has asked for.
   * @returns false if this controller has no store */
  request(action: BackupAction): boolean;
  /**
   * The offsets of this partition that are missing from the store at a new remote.storage.url, if that store was rejected as incomplete.
   */
  missingInNewStore(log: pb.RemoteLogRecord): readonly pb.OffsetRange[];
  onCommitted(index: number, changes: readonly Change[]): void;
  tick(nowMs: number): void;
  close(): void;
}
