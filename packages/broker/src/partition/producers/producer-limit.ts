// Bounds the producer states and aborted transactions of all replicas of a broker together
// (docs/reference/compatibility.md#producer-state).
import type { Clock, Logger, ProcessMemory } from "@ottla/host";
import { bounds } from "@ottla/metadata";
import { type BatchHeader, LATE_RETRY_EPOCH, ProtocolError } from "@ottla/protocol";
import { abortedTransactionsWithinMemory, type NodeConfig, producerStatesWithinMemory } from "@ottla/settings";
import { isRecent, mayBeRetry, RETRY_WINDOW_MS } from "./dropped-producers.ts";
import { Producers, SHARE_MAX } from "./producers.ts";
import type { RefusedBatchLookup } from "./refused-batches.ts";

/** Idle states are dropped beyond this part of the limit, so a count near the limit means that the states are in use. */
const IDLE_UP_TO = 0.5;
/** A replica with few states accepts new producers up to this multiple of the limit, so that one flooded topic does not stop the others. */
const RESERVE_UP_TO = 1.1;
/** A replica cannot reject what it replicates or replays. Beyond this multiple of the limit, it also drops states in use. */
const CEILING = 1.2;
/** While producers are added, the states are counted and trimmed this often, and whenever they have grown by this part of the limit. */
const TRIM_EVERY_MS = 1000;
const TRIM_EVERY_GROWTH = 0.03;
const WARN_EVERY_MS = 60_000;
/** The wall clock counts as set if it has gained or lost this much against the monotonic clock since the last trimming. */
const CLOCK_JUMP_MS = 10_000;

export interface ProducerLimitOptions {
  readonly clock: Pick<Clock, "wallMs" | "monotonicMs">;
  readonly logger: Logger;
  readonly config: Pick<NodeConfig, "nodeMemoryBytes" | "producerStateMaxCount">;
  readonly memory?: Pick<ProcessMemory, "heapLimitBytes"> | undefined;
}

/** A batch of a producer for which its partition has no state. */
interface FirstBatch {
  readonly header: BatchHeader;
  /** The latest timestamp of its records. Some clients leave that field of the header empty. */
  readonly timestamp: number;
  readonly refusedBefore: RefusedBatchLookup;
}

/**
 * Each replica keeps the states of its newest producers, up to a share that is the same for all replicas. It keeps older ones only while
 * they have an open transaction or may retry. The share shrinks as the broker fills up. If that is not enough, leaders reject new producers.
 */
export class ProducerLimit {
  readonly maxStates: number;
  readonly maxAborted: number;
  readonly #clock: ProducerLimitOptions["clock"];
  readonly #logger: Logger;
  readonly #accounts = new Set<ProducerAccount>();
  #share = SHARE_MAX;
  /** The states that the last trimming has left, and those added since. Their sum is never below the true count. */
  #kept = 0;
  #added = 0;
  #trimmedMs = -Infinity;
  /** The wall clock minus the monotonic clock, at the last trimming. */
  #clockOffsetMs: number;
  /** The monotonic time at which a jump of the wall clock was noticed. */
  #clockJumpedMs = -Infinity;
  readonly #warnedMs = { rejected: -Infinity, dropped: -Infinity };

  constructor({ clock, logger, config, memory }: ProducerLimitOptions) {
    this.#clock = clock;
    this.#clockOffsetMs = clock.wallMs() - clock.monotonicMs();
    this.#logger = logger;
    this.maxStates = producerStatesWithinMemory(config, memory?.heapLimitBytes);
    this.maxAborted = abortedTransactionsWithinMemory(config);
  }

  /** The number of producer states in all replicas. */
  get states(): number {
    return countStates([...this.#accounts]);
  }

  /** The number of aborted transactions that all replicas remember. */
  get aborted(): number {
    let count = 0;
    for (const { producers } of this.#accounts) count += producers.transactions.aborted.length;
    return count;
  }

  /** Counts a replica's states from now on, until {@link closeAccount}. */
  openAccount(): ProducerAccount {
    const account = new ProducerAccount(() => this.#onAdded());
    this.#accounts.add(account);
    return account;
  }

  closeAccount(account: ProducerAccount): void {
    this.#accounts.delete(account);
  }

  /**
   * Decides whether a leader may append a batch of a producer for which it has no state.
   * @param partition its name in messages
   * @throws ProtocolError NOT_ENOUGH_REPLICAS, because every client retries that error and knows that nothing was appended
   * @throws ProtocolError POLICY_VIOLATION for a late retry, which no further attempt can help
   */
  requireRoom(account: ProducerAccount, { header, timestamp, refusedBefore }: FirstBatch, partition: string): void {
    const nowMs = this.#clock.wallMs();
    const rejection = (why: string): ProtocolError =>
      new ProtocolError("NOT_ENOUGH_REPLICAS", `Cannot accept producer ${header.producerId} in ${partition} yet: ${why}`, {
        notAppended: true,
      });
    if (header.leaderEpoch === LATE_RETRY_EPOCH)
      throw new ProtocolError(
        "POLICY_VIOLATION",
        `Cannot tell whether this batch is already in ${partition}: it was first sent over ${RETRY_WINDOW_MS / 60_000} minutes ago, and the broker has no state of producer ${header.producerId}`,
      );
    this.trimIfDue();
    const count = this.#kept + this.#added;
    if (count >= this.maxStates * (account.producers.size < this.#share ? RESERVE_UP_TO : 1)) {
      account.rejectedMs = nowMs;
      const error = rejection(`this broker holds ${count} producer states, one for each producer and partition, ${this.#advice}`);
      this.#warn("rejected", error.message);
      throw error;
    }
    if (mayBeRetry(account.producers.dropped, header.producerId, timestamp, nowMs)) {
      account.rejectedMs = nowMs;
      throw rejection(
        `this broker had to drop recent producer states, and might not recognize a duplicate. It had too many, ${this.#advice}`,
      );
    }
    if (isRecent(account.rejectedMs, nowMs) && !isEarliestUnappended(header, refusedBefore))
      throw rejection("an earlier batch of it may have been rejected at producer.state.max.count, and must come first. Try again");
  }

  /**
   * Decides whether a transaction may begin in a partition. An aborted one must be remembered while its records exist, so at the limit only
   * a rejection helps. A partition with fewer than the limit divided by the number of replicas still accepts transactions.
   * @throws ProtocolError POLICY_VIOLATION
   */
  requireRoomForTransaction({ producers }: ProducerAccount, partition: string): void {
    const own = producers.transactions.aborted.length;
    if (own < this.maxAborted / this.#accounts.size) return;
    const total = this.aborted;
    if (total < this.maxAborted) return;
    throw new ProtocolError(
      "POLICY_VIOLATION",
      `Cannot begin a transaction in ${partition}: this broker remembers ${total} aborted transactions, ${own} of them in that partition, and its limit is ${this.maxAborted}. ${bounds.aborted_transactions.remedy}`,
      { notAppended: true },
    );
  }

  /** Drops the states that are no longer needed, unless that was done a moment ago. */
  trimIfDue(): void {
    const nowMs = this.#clock.wallMs();
    if (this.#added < this.maxStates * TRIM_EVERY_GROWTH && isWithin(TRIM_EVERY_MS, this.#trimmedMs, nowMs)) return;
    const accounts = [...this.#accounts];
    this.#share = largestShare(accounts, this.maxStates * IDLE_UP_TO, SHARE_MAX);
    // After a jump of the wall clock, active producers look idle.
    if (!this.#hasClockJumped(nowMs)) for (const { producers } of accounts) producers.dropIdle(this.#share, nowMs);
    // A follower needs its states only if it becomes the leader, so followers lose theirs first.
    const followers = accounts.filter((account) => !account.isLeading());
    for (const candidates of [followers, accounts]) this.#dropAboveCeiling(candidates, nowMs);
    this.#kept = countStates(accounts);
    this.#added = 0;
    this.#trimmedMs = nowMs;
  }

  /** Whether the wall clock was set within the retry window. */
  #hasClockJumped(nowMs: number): boolean {
    const monotonicMs = this.#clock.monotonicMs();
    if (!isWithin(CLOCK_JUMP_MS, this.#clockOffsetMs, nowMs - monotonicMs)) this.#clockJumpedMs = monotonicMs;
    this.#clockOffsetMs = nowMs - monotonicMs;
    return isRecent(this.#clockJumpedMs, monotonicMs);
  }

  #onAdded(): void {
    this.#added++;
    this.trimIfDue();
  }

  #dropAboveCeiling(candidates: readonly ProducerAccount[], nowMs: number): void {
    const excess = this.states - Math.ceil(this.maxStates * CEILING);
    if (excess <= 0) return;
    const held = countStates(candidates);
    const share = largestShare(candidates, held - excess, held);
    for (const { producers } of candidates)
      if (producers.dropOldest(share, nowMs))
        this.#warn(
          "dropped",
          `Dropping the states of producers that may still retry, so this broker may reject those producers for a few minutes: its logs have too many producer states, ${this.#advice}`,
        );
  }

  get #advice(): string {
    return `and producer.state.max.count is ${this.maxStates}. A state is needed for ${RETRY_WINDOW_MS / 60_000} minutes after its last batch. ${bounds.producer_states.remedy}`;
  }

  #warn(kind: "rejected" | "dropped", text: string): void {
    const nowMs = this.#clock.wallMs();
    if (isWithin(WARN_EVERY_MS, this.#warnedMs[kind], nowMs)) return;
    this.#warnedMs[kind] = nowMs;
    this.#logger.warn({ limit: this.maxStates }, text);
  }
}

/** What a {@link ProducerLimit} knows of one replica. It outlasts the replica's state, which is read again after a truncation. */
export class ProducerAccount {
  producers = new Producers();
  isLeading: () => boolean = () => false;
  /** When the replica last rejected a producer for lack of room, or as a possible retry. */
  rejectedMs = -Infinity;
  readonly #onAdded: () => void;

  constructor(onAdded: () => void) {
    this.#onAdded = onAdded;
  }

  /** Returns an empty state, which is counted and trimmed in place of the previous one. */
  newProducers(): Producers {
    this.producers = new Producers(this.#onAdded);
    return this.producers;
  }
}

/**
 * Whether no rejected batch of the producer precedes this one. Room may appear between two batches in flight, and the second must not
 * overtake the first. A broker remembers only so many rejections, so a batch in the middle of a sequence must itself be the earliest
 * rejected one: it is accepted when it is retried.
 */
function isEarliestUnappended(header: BatchHeader, refusedBefore: RefusedBatchLookup): boolean {
  const { producerId, producerEpoch, baseSequence } = header;
  if (baseSequence === 0) return true;
  const earliest = refusedBefore({ producerId, producerEpoch, baseSequence: baseSequence + 1 });
  return earliest?.producerEpoch === producerEpoch && earliest.baseSequence === baseSequence;
}

/** The largest number of states, from 1 to `most`, that each replica may keep so that they keep at most `total` together. */
function largestShare(accounts: readonly ProducerAccount[], total: number, most: number): number {
  const fits = (share: number): boolean => accounts.reduce((sum, { producers }) => sum + Math.min(share, producers.size), 0) <= total;
  if (fits(most)) return most;
  let low = 1;
  let high = most;
  while (high - low > 1) {
    const middle = Math.floor((low + high) / 2);
    if (fits(middle)) low = middle;
    else high = middle;
  }
  return low;
}

function countStates(accounts: readonly ProducerAccount[]): number {
  return accounts.reduce((sum, { producers }) => sum + producers.size, 0);
}

/** Uses the absolute difference, because a wall clock that is set back by an hour would otherwise prolong the wait by an hour. */
function isWithin(durationMs: number, sinceMs: number, nowMs: number): boolean {
  return Math.abs(nowMs - sinceMs) < durationMs;
}
