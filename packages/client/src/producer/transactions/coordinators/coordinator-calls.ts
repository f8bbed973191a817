import { backoffMs, delay } from "@ottla/runtime";
import { errors, kafka, ProtocolError, type pb } from "@ottla/protocol";
import type { CallLimits } from "../../../connection/cluster.ts";
import type { KafkaAttempt } from "../../../kafka/attempt.ts";
import type { VersionLimits } from "../../../kafka/kafka-stream.ts";
import type { CoordinatorOptions, Identity } from "../coordinator.ts";

/** A coordinator responds once its replicas have stored the change, so it is slower than a broker that reads its memory. */
const SUSPECT_AFTER_MS = 5_000;
/** Nearly every transaction that directly follows another has to wait for that one's markers, which take a few milliseconds. */
const CONCURRENT_RETRY = { firstMs: 2, maxMs: 100 };
/** Version 3 can name the current epoch (KIP-360). Version 6 is for two-phase commits. */
const INIT_VERSIONS = { minVersion: 3, maxVersion: 5 };

export interface Description extends Identity {
  /** Whether the last transaction is aborted, or about to be. */
  readonly isAborted: boolean;
  /** Whether the epoch is unused, and was requested by the holder of the one before it rather than by a new instance. */
  readonly isFreshBump: boolean;
}

/** The requests that both of Kafka's transaction protocols send to the coordinator of a transactional id. */
export class CoordinatorCalls {
  /** The last TxnOffsetCommit without a response, by group: its monotonic time, and whether it may still wait for replicas. */
  readonly unansweredOffsets = new Map<string, { readonly atMs: number; mayBeWaiting: boolean }>();
  readonly #options: CoordinatorOptions;
  readonly #to: { readonly transactionalId: string };

  constructor(options: CoordinatorOptions) {
    this.#options = options;
    this.#to = { transactionalId: options.transactionalId };
  }

  /**
   * Kafka does not store who has asked for an epoch, but it stores the timeout of that request. A bump asks for one millisecond less than
   * a new instance does, which tells the two apart.
   */
  get #timeoutOfBumpMs(): number {
    return this.#options.transactionTimeoutMs - 1;
  }

  /** @param current the identity to replace. Without it, whichever producer has the id is fenced */
  initProducerId(current: Identity | null, limits: CallLimits): Promise<Identity> {
    const { transactionalId, transactionTimeoutMs } = this.#options;
    const request = {
      transactionalId,
      transactionTimeoutMs: current === null ? transactionTimeoutMs : this.#timeoutOfBumpMs,
      producerId: current?.producerId ?? -1,
      producerEpoch: current?.producerEpoch ?? -1,
    };
    return this.call("InitProducerId", limits, async (attempt) => {
      const response = await attempt.request(kafka.apis.initProducerId, request, { to: this.#to, ...INIT_VERSIONS });
      if (response.errorCode === errors.INVALID_TRANSACTION_TIMEOUT.code)
        throw new ProtocolError(
          "INVALID_TRANSACTION_TIMEOUT",
          `transactionTimeoutMs is ${transactionTimeoutMs}, which is above the brokers' transaction.max.timeout.ms; lower it`,
        );
      this.check(attempt, response.errorCode, "Cannot get a producer id");
      return response;
    });
  }

  /** @returns the next identity, from version 5 on */
  endTxn(producer: pb.TransactionalProducer, committed: boolean, versions: VersionLimits, limits: CallLimits): Promise<Identity> {
    return this.call("EndTxn", limits, async (attempt) => {
      const response = await attempt.request(kafka.apis.endTxn, { ...producer, committed }, { to: this.#to, ...versions });
      this.check(attempt, response.errorCode, `Cannot ${committed ? "commit" : "abort"} the transaction`);
      return response;
    });
  }

  /** @returns undefined if the coordinator does not know the transactional id */
  describe(limits: CallLimits): Promise<Description | undefined> {
    const request = { transactionalIds: [this.#options.transactionalId] };
    return this.call("DescribeTransactions", limits, async (attempt) => {
      const [state] = (await attempt.request(kafka.apis.describeTransactions, request, { to: this.#to })).transactionStates;
      if (state === undefined || state.errorCode === errors.TRANSACTIONAL_ID_NOT_FOUND.code) return undefined;
      this.check(attempt, state.errorCode, "Cannot describe the transaction");
      const { producerId, producerEpoch, transactionState, transactionTimeoutMs } = state;
      return {
        producerId,
        producerEpoch,
        isAborted: transactionState === "PrepareAbort" || transactionState === "CompleteAbort",
        isFreshBump: transactionState === "Empty" && transactionTimeoutMs === this.#timeoutOfBumpMs,
      };
    });
  }

  /** Like `Cluster.callKafka`, but retries CONCURRENT_TRANSACTIONS sooner, and without calling `limits.onRetry`. */
  async call<T>(name: string, limits: CallLimits, run: (attempt: KafkaAttempt) => Promise<T>): Promise<T> {
    const { cluster } = this.#options;
    const { clock, random } = cluster.host;
    const untilMs = clock.monotonicMs() + (limits.timeoutMs ?? cluster.requestTimeoutMs);
    const runUnlessBusy = (attempt: KafkaAttempt): Promise<{ value: T } | ProtocolError> =>
      run(attempt).then(
        (value) => ({ value }),
        (error: unknown) => {
          if (error instanceof ProtocolError && error.error === "CONCURRENT_TRANSACTIONS") return error;
          throw error;
        },
      );
    for (let tries = 1; ; tries++) {
      const timeoutMs = Math.max(1, Math.round(untilMs - clock.monotonicMs()));
      const result = await cluster.callKafka(name, runUnlessBusy, { ...limits, timeoutMs, suspectAfterMs: SUSPECT_AFTER_MS });
      if (!(result instanceof ProtocolError)) return result.value;
      const pauseMs = backoffMs(random, tries, CONCURRENT_RETRY);
      if (clock.monotonicMs() + pauseMs >= untilMs) throw result;
      await delay(clock, pauseMs, limits.signal);
    }
  }

  /** Throws the error of the coordinator's response, if it has one. */
  check(attempt: KafkaAttempt, errorCode: number, what: string): void {
    attempt.check(errorCode, what, { from: this.#to });
  }
}
