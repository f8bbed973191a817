import { type Clock, delay, type Logger } from "@ottla/host";
import { UNKNOWN_TRANSACTION_NUMBER } from "@ottla/metadata";
import { pb, ProtocolError, uuidToBytes } from "@ottla/protocol";
import { inDoubtError } from "../partition/errors.ts";
import type { Leader } from "../partition/leader/leader.ts";
import type { Partitions } from "../partition/partitions.ts";
import { reportDoubtfulOutcome } from "../partition/producers/doubtful-outcome.ts";
import type { OpenTransaction } from "../partition/producers/producers.ts";
import type { Replica } from "../partition/replica.ts";
import { isNumberUnknown } from "./unknown-number.ts";

/** Pause before the controllers are asked again how transactions ended. During an upgrade they may not know this command yet. */
const ASK_AGAIN_MS = 1_000;
/**
 * The timeout for replicating a marker. Its value does not matter, because no caller waits for these markers. If a marker is lost before it
 * is replicated, the next leader writes it again.
 */
const COMMIT_WITHIN_MS = 10_000;
const NUMBER_UNKNOWN = "its number is unknown, so it counts as the producer's latest, which is right unless the partition has lost records";
const LEVEL_TOO_LOW =
  "it counts as the producer's latest, because metadata.version was too low to tell them apart; that is right unless the partition has lost records";

const { ONGOING, COMMITTED, ABORTED } = pb.TransactionState;

type Outcome = pb.TransactionState | "in doubt";

export interface LostMarkersOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly partitions: Pick<Partitions, "get">;
  /** Asks the controllers whether each of the transactions is still open, committed or aborted. */
  findOutcomes(command: pb.FindOutcomesCommand): Promise<pb.FindOutcomesReply>;
}

/**
 * Writes end markers that the log of a new leader has lost, for example in a power failure. The leader asks the controllers which of the
 * transactions that are open in its log have ended. Without the markers, read_committed consumers would wait forever.
 */
export class LostMarkers {
  readonly #options: LostMarkersOptions;
  readonly #stop = new AbortController();

  constructor(options: LostMarkersOptions) {
    this.#options = options;
  }

  /**
   * Writes the missing end markers of a new leader's log. Until the controllers have answered, producers with an open transaction in the
   * log are blocked. Their next batch may belong to a new transaction, so it must not be appended before the missing marker.
   * Call this again when the log has recovered from a failure, which may have cost it these markers.
   */
  async writeMissing(leader: Leader): Promise<void> {
    if (leader.inheritedTransactions.isAwaitingReply || this.#openTransactions(leader).length === 0) return;
    leader.inheritedTransactions.blockProducers();
    try {
      while (!(await this.#askAndWrite(leader))) await delay(this.#options.clock, ASK_AGAIN_MS, this.#stop.signal);
    } catch (error) {
      if (!this.#stop.signal.aborted) throw error;
    } finally {
      leader.inheritedTransactions.unblockProducers();
    }
  }

  close(): void {
    this.#stop.abort();
  }

  /** Asks the controllers how the open transactions have ended, and writes the missing end markers.
   * @returns false if the controllers must be asked again */
  async #askAndWrite(leader: Leader): Promise<boolean> {
    const { logger } = this.#options;
    const { name } = leader.replica;
    const open = this.#openTransactions(leader);
    if (open.length === 0) return true;
    try {
      return this.#write(leader, open, await this.#findOutcomes(leader, open));
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      logger.debug({ err: error }, `Cannot find out yet whether ${name} has lost end markers of transactions; trying again`);
      // The controllers do not support this command until they are upgraded. Producers must not be blocked until then.
      if (error.error === "UNSUPPORTED_VERSION") leader.inheritedTransactions.unblockProducers();
      return false;
    }
  }

  /** @returns the outcome of each transaction, in the same order */
  async #findOutcomes({ replica }: Leader, open: OpenTransaction[]): Promise<Outcome[]> {
    const { logger, findOutcomes } = this.#options;
    // A transaction may end before the response arrives.
    const starts = open.map((each) => ({ ...each, firstOffset: replica.producers.openSince(each.producerId) }));
    // Without its number a transaction would count as the first of its epoch. But replicas forget idle producers at different times, so one
    // that has lost nothing can lack the number, and then its transaction is the latest. So ask again without a number.
    const isUnknown = await Promise.all(open.map(({ producerId }) => isNumberUnknown(replica, producerId)));
    const unnumbered = open.flatMap((transaction, at) =>
      isUnknown[at] === true ? { ...transaction, lastEnded: UNKNOWN_TRANSACTION_NUMBER } : [],
    );
    const transactions = [...open, ...unnumbered];
    const place = { topicId: uuidToBytes(replica.topicId), partition: replica.index };
    const reply = await findOutcomes({ ...place, transactions });
    const guesses = new Set(reply.unknownIndexes);
    const secondIndexes = new Map(unnumbered.map(({ producerId }, at) => [producerId, open.length + at]));
    return starts.map((start, at) => {
      const { producerId } = start;
      if (reply.doubtfulProducerIds.includes(producerId)) reportDoubtfulOutcome(logger, replica.name, start, LEVEL_TOO_LOW);
      const index = reply.outcomes[at] === ONGOING ? at : (secondIndexes.get(producerId) ?? at);
      if (guesses.has(index) && needsOperator(replica, start)) return "in doubt";
      const outcome = reply.outcomes[index] ?? ABORTED;
      if (index !== at && outcome === ONGOING) reportDoubtfulOutcome(logger, replica.name, start, NUMBER_UNKNOWN);
      return outcome;
    });
  }

  /** The transactions that a leader has found open in its log, except those in doubt; none when it no longer leads. */
  #openTransactions(leader: Leader): OpenTransaction[] {
    const { topicId, index, producers } = leader.replica;
    const isLeading = this.#options.partitions.get(topicId, index)?.leader === leader;
    if (!isLeading || this.#stop.signal.aborted) return [];
    // `leader.startOffset` is the log end at the start of the leader epoch, so these transactions began in earlier epochs.
    return producers
      .transactionsOpenBefore(leader.startOffset)
      .filter(({ producerId }) => leader.inheritedTransactions.inDoubtOf(producerId) === undefined);
  }

  /** Writes the end markers of the transactions that have ended.
   * @param outcomes the outcome of each transaction in `asked`, in the same order
   * @returns false if the controllers must be asked again
   * @throws ProtocolError as `Partition.requireLeader` and {@link Leader.endTransaction} */
  #write(leader: Leader, asked: readonly OpenTransaction[], outcomes: readonly Outcome[]): boolean {
    const { partitions, clock, logger } = this.#options;
    const { topicId, index, name, producers } = leader.replica;
    partitions.get(topicId, index)?.requireLeader(leader.epoch);
    const open = new Map(this.#openTransactions(leader).map((transaction) => [transaction.producerId, transaction]));
    // A failure of the log may have reopened a transaction since the controllers were asked.
    let isComplete = asked.filter(({ producerId }) => open.has(producerId)).length === open.size;
    for (const [at, { producerId, producerEpoch, lastEnded, lastOffset }] of asked.entries()) {
      const stillOpen = open.get(producerId);
      // No marker is missing if one was written meanwhile, or if the transaction has not ended.
      if (stillOpen === undefined || outcomes[at] === ONGOING) continue;
      // The producer has appended a batch since the controllers were asked. That batch may belong to its next transaction, so ask again.
      if (stillOpen.lastOffset !== lastOffset) {
        isComplete = false;
        continue;
      }
      const committed = outcomes[at] === COMMITTED;
      const firstOffset = producers.openSince(producerId);
      if (outcomes[at] === "in doubt") {
        const inDoubt = { producerId, firstOffset, lastOffset };
        leader.inheritedTransactions.markInDoubt(inDoubt);
        logger.error({ partition: name, producerId, firstOffset }, inDoubtError(leader.replica, inDoubt).message);
        leader.replica.wakeReaders();
        continue;
      }
      // A producer's transactions are numbered within its epoch, so the open one follows the last one that ended in this log.
      void leader.endTransaction({ producerId, producerEpoch, number: lastEnded + 1, committed }, COMMIT_WITHIN_MS, clock.wallMs());
      // Always an error: the log may have lost the number or records too, and controllers of earlier builds report a forgotten commit as an abort.
      const why = `the log had lost its end marker, and perhaps some of its records; it is ${committed ? "committed" : "aborted"} here`;
      reportDoubtfulOutcome(logger, name, { producerId, firstOffset }, why);
    }
    return isComplete;
  }
}

/**
 * Whether an operator must decide instead of the controllers' guess. The guess will do if none of the transaction's records is left, or if
 * its topic gives up committed records to stay available.
 */
function needsOperator({ startOffset, settings }: Replica, { lastOffset }: OpenTransaction): boolean {
  const isDeleted = lastOffset !== -1 && lastOffset < startOffset;
  return !isDeleted && !settings.uncleanLeaderElectionEnable;
}
