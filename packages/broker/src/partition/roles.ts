import { type pb, ProtocolError } from "@ottla/protocol";
import type { PartitionRefill } from "./environment.ts";
import { Follower } from "./follower/follower.ts";
import { Leader } from "./leader/leader.ts";
import type { Replica } from "./replica.ts";

/**
 * Switches a replica between its roles: leader, follower, or none. The old role ends at once. The new one begins when the old one no longer
 * changes the log and all appended batches are written.
 */
export class Roles {
  readonly #replica: Replica;
  readonly #onFailed: () => void;
  #role: Leader | Follower | null = null;
  /** Set instead of a role while an elected replica gets uploaded records back, with the metadata by which it will lead. */
  #refill: { readonly work: PartitionRefill; record: pb.PartitionRecord } | null = null;
  /** Starts the next role once the log is free; null if no role is waiting. */
  #next: (() => void) | null = null;
  /** Resolves once no former role changes the log any more. */
  #logReleased: Promise<void> = Promise.resolve();
  #closed = false;

  /** @param onFailed called when the log must be reopened */
  constructor(replica: Replica, onFailed: () => void) {
    this.#replica = replica;
    this.#onFailed = onFailed;
  }

  get current(): Leader | Follower | null {
    return this.#role;
  }

  get leader(): Leader | null {
    return this.#role instanceof Leader ? this.#role : null;
  }

  /** Why this replica cannot follow its leader at present. */
  get whyNotFollowing(): string | null {
    return this.#role instanceof Follower ? this.#role.whyNotFollowing : null;
  }

  /** Why this replica does not lead although it is elected. */
  get whyNotLeading(): string | null {
    return this.#refill?.work.whyWaiting ?? null;
  }

  /** While a follower truncates or resets the log, or a refill writes to it, a promise that resolves when it is done; otherwise null. */
  get pendingLogChange(): Promise<void> | null {
    return this.#role instanceof Follower ? this.#role.pendingLogChange : (this.#refill?.work.pendingLogChange ?? null);
  }

  /**
   * Makes this replica the leader. If it already leads in this leader epoch, only its copy of the partition's metadata (`record`) is
   * updated.
   */
  lead(record: pb.PartitionRecord): void {
    if (this.#role instanceof Leader && this.#role.epoch === record.leaderEpoch && this.#next === null) {
      // A change of one partition is applied to its whole topic, so most calls bring nothing new.
      if (record !== this.#role.record) this.#role.update(record);
      return;
    }
    if (this.#refill?.record.leaderEpoch === record.leaderEpoch) return void (this.#refill.record = record);
    this.#switchRole(() => {
      const work = this.#replica.environment.refills.startIfNeeded(this.#replica, record.leaderEpoch, () => {
        const newest = this.#refill?.record ?? record;
        this.#switchRole(() => this.#beginLeading(newest));
      });
      if (work === null) this.#beginLeading(record);
      else this.#refill = { work, record };
    });
  }

  #beginLeading(record: pb.PartitionRecord): void {
    const leader = new Leader(this.#replica, record);
    this.#role = leader;
    this.#replica.environment.peers.onLeading(this.#replica.topicId, this.#replica.index);
    this.#replica.wakeReaders();
    this.#replica.environment.onLeading(leader);
  }

  /**
   * Makes this replica follow another one.
   * @param mayRefetch whether the replica is in neither the ISR nor the ELR (eligible leader replicas, KIP-966), so that it may truncate a
   * damaged log and fetch the rest again
   */
  follow(record: pb.PartitionRecord, mayRefetch: boolean): void {
    const { leader, leaderEpoch } = record;
    if (this.#role instanceof Follower && this.#role.leader === leader && this.#role.epoch === leaderEpoch && this.#next === null)
      return this.#role.update(record, mayRefetch);
    this.#switchRole(() => {
      const follower = new Follower(this.#replica, record, this.#onFailed);
      this.#role = follower;
      follower.start(mayRefetch);
    });
  }

  /** Ends the role, because the metadata image names no leader for the partition. */
  resign(): void {
    if (this.#role !== null || this.#refill !== null || this.#next !== null) this.#switchRole(() => {});
  }

  /** Ends the current role. The replica takes no further role. */
  close(reason: ProtocolError): void {
    this.#closed = true;
    this.#next = null;
    this.#endRole(reason);
  }

  /** Resolves once no former role uses the log any more. */
  whenLogReleased(): Promise<void> {
    return this.#logReleased;
  }

  /** Ends the current role, and calls `next` to start the new one once the log is free. */
  #switchRole(next: () => void): void {
    if (this.#closed) return;
    const isWaiting = this.#next !== null;
    this.#next = next;
    // An earlier call has already ended the old role and waits for the log. When the log is free, that call starts whichever role is in
    // `#next`.
    if (isWaiting) return;
    const logFree = this.pendingLogChange ?? this.#pendingWrites();
    this.#endRole(
      new ProtocolError(
        "NOT_LEADER_OR_FOLLOWER",
        `The leader epoch in which node ${this.#replica.environment.nodeId} appended the batch to ${this.#replica.name} has ended: whether the batch survives is not known`,
      ),
    );
    const begin = (): void => {
      const start = this.#next;
      this.#next = null;
      start?.();
    };
    if (logFree === null) begin();
    else void logFree.then(begin);
  }

  /**
   * Resolves when all appended records are written; null if they already are, or if the log has failed. The next role must wait, because
   * followers may already have fetched the unwritten records. If the write then failed, a leader could append other records at the same
   * offsets, and those followers would seem to have the new records.
   */
  #pendingWrites(): Promise<void> | null {
    const { log } = this.#replica;
    return log.failure === null && log.writtenOffset < log.endOffset ? log.whenWritten(log.endOffset).catch(() => {}) : null;
  }

  #endRole(reason: ProtocolError): void {
    const role = this.#role;
    // A follower may be in the middle of truncating or resetting the log, which goes on after its role has ended.
    this.#logReleased = this.pendingLogChange ?? this.#logReleased;
    this.#role = null;
    this.#refill?.work.end();
    this.#refill = null;
    if (role instanceof Leader) role.end(reason);
    else role?.end();
    this.#replica.wakeReaders();
  }
}
