import { type Clock, delay, type Logger } from "@ottla/host";
import { decodeOutcomes } from "@ottla/metadata";
import { pb, ProtocolError, uuidToBytes } from "@ottla/protocol";
import { inDoubtError } from "../partition/errors.ts";
import type { Leader } from "../partition/leader/leader.ts";
import type { Partitions } from "../partition/partitions.ts";
import type { OpenTransaction } from "../partition/producers/producers.ts";
import { decideOutcome, type Outcome } from "./decide-outcome.ts";
import { localFactsOf, provenLastEnded } from "./identify.ts";

/** The pause before the controllers are asked again for outcomes, after a request has failed or has not covered every open transaction. */
const ASK_AGAIN_MS = 1_000;
/**
 * The timeout for replicating a marker that is written here. Nothing waits for the result: if the marker is lost before it is replicated,
 * the next leader writes it again.
 */
const COMMIT_WITHIN_MS = 10_000;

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
   *
   * Call this method again when the log has recovered from a failure, because the log may have lost these markers again. Also call it when
   * damaged offsets were repaired, because the repaired batches may show the outcome of a transaction in doubt.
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

  /** @returns false if the controllers must be asked again */
  async #askAndWrite(leader: Leader): Promise<boolean> {
    const { logger, partitions } = this.#options;
    const { topicId, index, name } = leader.replica;
    const asked = this.#openTransactions(leader);
    if (asked.length === 0) return true;
    try {
      const outcomes = await this.#findOutcomes(leader, asked);
      partitions.get(topicId, index)?.requireLeader(leader.epoch);
      let isAnswered = true;
      for (const open of this.#openTransactions(leader)) {
        const outcome = outcomes.get(keyOf(open));
        if (outcome !== undefined) leader.inheritedTransactions.forgetDoubt(open.producerId);
        if (outcome === undefined) isAnswered = false;
        else if (outcome !== "ongoing") this.#end(leader, open, outcome);
      }
      return isAnswered;
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      logger.debug({ err: error }, `Cannot find out yet whether ${name} has lost end markers of transactions; trying again`);
      return false;
    }
  }

  /** @returns the outcomes, by the {@link keyOf} of each transaction */
  async #findOutcomes(leader: Leader, open: readonly OpenTransaction[]): Promise<Map<string, Outcome>> {
    const { findOutcomes } = this.#options;
    const { replica } = leader;
    const transactions = open.map((each) => ({ ...each, lastEnded: provenLastEnded(replica, each) }));
    const reply = await findOutcomes({ topicId: uuidToBytes(replica.topicId), partition: replica.index, transactions });
    const found = decodeOutcomes(transactions, reply);
    return new Map(
      open.map((each, at) => [keyOf(each), decideOutcome(found[at] ?? pb.FoundOutcome.OUTCOME_UNKNOWN, localFactsOf(leader, each))]),
    );
  }

  /** The transactions from earlier leader epochs that are open in the leader's log; none when the broker no longer leads. */
  #openTransactions(leader: Leader): OpenTransaction[] {
    const { topicId, index, producers } = leader.replica;
    const isLeading = this.#options.partitions.get(topicId, index)?.leader === leader;
    if (!isLeading || this.#stop.signal.aborted) return [];
    // `leader.startOffset` is the log end at the start of the leader epoch, so these transactions began in earlier epochs.
    return producers.transactionsOpenBefore(leader.startOffset);
  }

  /** @throws ProtocolError as {@link Leader.endTransaction} */
  #end(leader: Leader, open: OpenTransaction, outcome: Exclude<Outcome, "ongoing">): void {
    const { clock, logger } = this.#options;
    const { replica } = leader;
    const { producerId, firstOffset, lastOffset, lastEnded } = open;
    const about = { partition: replica.name, producerId, firstOffset };
    if (outcome === "in doubt") {
      leader.inheritedTransactions.markInDoubt({ producerId, firstOffset, lastOffset });
      logger.error(about, inDoubtError(replica, open).message);
      return replica.wakeReaders();
    }
    const committed = outcome === "committed";
    void leader.endTransaction({ ...open, number: lastEnded + 1, committed }, COMMIT_WITHIN_MS, clock.wallMs());
    const caveat = outcome === "presumed aborted" ? ", although its outcome is unknown (presumed aborted)" : "";
    const result = `the transaction is now ${committed ? "committed" : "aborted"} in this partition${caveat}`;
    logger.error(
      about,
      `The transaction of producer ${producerId} at offset ${firstOffset} of ${replica.name} may lack records, because the log had lost its end marker; ${result}. Compare its records with your application's results`,
    );
  }
}

/**
 * The key includes the last offset, because the controllers' reply holds only for the batches that the log had when the leader asked. A
 * batch that was appended after the request may belong to the producer's next transaction.
 */
function keyOf({ producerId, lastOffset }: OpenTransaction): string {
  return `${producerId} ${lastOffset}`;
}
