import type { pb } from "@ottla/protocol";

/**
 * Observes which records the members of a share group acquire and acknowledge at the leader of one partition, so that a simulation can
 * check the locks. Times are on the broker's monotonic clock.
 */
export interface LockObserver {
  /** The member has acquired the ranges of offsets in `taken`. */
  onAcquired(member: string, taken: readonly pb.TakenRecords[], lockedUntilMs: number): void;
  /** The member has got back the locks that an earlier leader gave it for these deliveries. */
  onReclaimed(member: string, locks: readonly pb.ReclaimedLock[], lockedUntilMs: number): void;
  /** The member has acknowledged records.
   * @param renewedUntilMs the new expiry time of the locks that this acknowledgement renews */
  onAcknowledged(member: string, outcomes: readonly pb.ShareOutcome[], renewedUntilMs: number): void;
  /** The broker confirms to the member the acknowledgements that were passed to {@link onAcknowledged} as this same list. */
  onConfirmed(outcomes: readonly pb.ShareOutcome[]): void;
  /** The member has left, its process has died, or its program is blocked. */
  onMemberLeft(member: string): void;
}
