import type { Clock, Logger, Timer } from "@ottla/host";
import { errorName, type pb, ProtocolError, uuidToBytes } from "@ottla/protocol";
import type { InSyncProposal } from "../../partition/leader/in-sync.ts";

/** Limit on the proposals in one command. */
const PROPOSALS_MAX = 1000;
const TIMEOUT_MS = 5000;
const RETRY_MS = 500;

export interface InSyncChangesOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Sends one AlterPartitions command to the controllers. */
  command(value: pb.AlterPartitionsCommand, timeoutMs: number): Promise<pb.AlterPartitionsReply>;
}

/**
 * Sends the ISR changes that this broker's leaders propose to the controllers. Only one command is in flight at a time; the next one
 * contains all proposals that were made meanwhile. A command whose outcome is unknown is resent.
 */
export class InSyncChanges {
  readonly #options: InSyncChangesOptions;
  #queue: InSyncProposal[] = [];
  #sendTimer: Timer | null = null;
  /** Whether a command waits for its answer, or for its next attempt. */
  #busy = false;
  #closed = false;

  constructor(options: InSyncChangesOptions) {
    this.#options = options;
  }

  propose(proposal: InSyncProposal): void {
    this.#queue.push(proposal);
    this.#sendSoon();
  }

  close(): void {
    this.#closed = true;
    this.#sendTimer?.cancel();
    this.#queue = [];
  }

  #sendSoon(): void {
    if (this.#busy || this.#closed || this.#queue.length === 0) return;
    this.#sendTimer ??= this.#options.clock.soon(() => {
      this.#sendTimer = null;
      void this.#send();
    });
  }

  async #send(): Promise<void> {
    const { clock, logger, command } = this.#options;
    // Drop the proposals whose partition leader no longer waits for their outcome.
    this.#queue = this.#queue.filter((proposal) => proposal.isOpen());
    const proposals = this.#queue.splice(0, PROPOSALS_MAX);
    if (proposals.length === 0) return;
    this.#busy = true;
    try {
      const reply = await command({ partitions: proposals.map(encode) }, TIMEOUT_MS);
      for (const [at, proposal] of proposals.entries()) settle(proposal, reply.partitions[at]);
    } catch (error) {
      if (this.#closed) return;
      logger.warn(
        { partitions: proposals.length, err: error },
        `The controllers did not answer ${proposals.length} proposals of in-sync replicas; sending them again`,
      );
      this.#queue.unshift(...proposals);
      await new Promise<void>((resolve) => (this.#sendTimer = clock.after(RETRY_MS, resolve)));
      this.#sendTimer = null;
    } finally {
      this.#busy = false;
      this.#sendSoon();
    }
  }
}

function encode({ replica, leaderEpoch, partitionEpoch, isr, damaged, guarded, handsOver, reason }: InSyncProposal): pb.AlterPartition {
  const topicId = uuidToBytes(replica.topicId);
  return {
    topicId,
    partition: replica.index,
    leaderEpoch,
    partitionEpoch,
    isr: [...isr],
    damaged: [...damaged],
    guarded: [...guarded],
    handsOver,
    reason,
  };
}

function settle(proposal: InSyncProposal, altered: pb.AlteredPartition | undefined): void {
  if (altered === undefined) return;
  if (altered.errorCode !== 0) proposal.settle(new ProtocolError(errorName(altered.errorCode), altered.errorMessage));
  // Every change of a partition raises its partition epoch, so a higher one means that the proposal was committed.
  else if (altered.partitionEpoch > proposal.partitionEpoch) proposal.settle(null);
  else
    proposal.settle(
      new ProtocolError(
        "INVALID_REQUEST",
        "The controllers accepted the proposal without changing the partition, so no new partition record will follow",
      ),
    );
}
