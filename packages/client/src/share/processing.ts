import { isThenable, messageOf, onAbort } from "@ottla/runtime";
import { pb, type ProtocolError } from "@ottla/protocol";
import type { CallbackScope } from "../callback-scope.ts";
import type { ClientContext } from "../client-context.ts";
import { BadRecords } from "../consumer/deliver/bad-records.ts";
import { codecFailedError, decodeRecord, stepsBeforeDecoding } from "../consumer/decode/decode.ts";
import type { RawRecord } from "../consumer/partitions/partition.ts";
import { backoffAfter, FAILED_WHILE_STALLED, isCausedByClose, withTimeout } from "../consumer/run/retry.ts";
import { ConsumeError, isUnrecoverable, RecordDecodeError, UnrecoverableError } from "../errors.ts";
import type { CodecStep } from "../topic/topic-codec.ts";
import { JobDeadLetters } from "./dead-letters.ts";
import type { HeldRecord } from "./held-record.ts";
import type { LockRenewer } from "./locks.ts";
import { EXTRA_DELIVERIES_FOR_CRASHES, type ShareSettings, type ShareRunSettings } from "./options.ts";
import type { Outcome } from "./outcomes.ts";

const { ACCEPT, REJECT, RELEASE } = pb.ShareOutcome_Kind;
const ACCEPTED: Outcome = { kind: ACCEPT };
/** The backoff for a record that could not be written to the dead-letter topic. */
const DEAD_LETTER_RETRY_MS = 60_000;

export interface RecordProcessorOptions {
  readonly client: ClientContext;
  readonly subscription: ShareSettings;
  /** The application's callback, and how its failures are retried. */
  readonly runSettings: ShareRunSettings;
  readonly callbacks: CallbackScope;
  /** Aborts when the run is ending. */
  readonly ending: AbortSignal;
  /** Ends the run with this error. */
  readonly onFatalError: (error: unknown) => void;
  /** Renews the locks of the acquired records, and sends their acknowledgements. */
  readonly locks: LockRenewer;
  /** Called for each record that was processed or dead-lettered, once the broker has confirmed its acknowledgement. */
  readonly onDone: (record: RawRecord) => void;
}

/**
 * Runs a share consumer's callback for records and acknowledges them. A record that fails is released for a retry, dead-lettered or
 * rejected.
 */
export class RecordProcessor {
  readonly #options: RecordProcessorOptions;
  readonly #deadLetters: JobDeadLetters | null;
  /** Carries out the option `onDecodeError`; null without it. */
  readonly #badRecords: JobDeadLetters | BadRecords | null;
  /** Finished records whose acknowledgement failed, so that they may be redelivered. Collected for one log line. */
  readonly #failedAcks: HeldRecord[] = [];
  /** Whether any record has been processed yet, successfully or not. */
  #hasProcessedAny = false;

  constructor(options: RecordProcessorOptions) {
    this.#options = options;
    const { client, subscription, runSettings } = options;
    this.#deadLetters =
      runSettings.deadLetterTopic === null ? null : new JobDeadLetters(client, runSettings.deadLetterTopic, subscription.group);
    const { onDecodeError, group } = subscription;
    if (typeof onDecodeError === "string") this.#badRecords = new BadRecords(client, onDecodeError, group);
    else this.#badRecords = onDecodeError && new JobDeadLetters(client, onDecodeError.deadLetterTopic, group);
  }

  async close(): Promise<void> {
    await Promise.all([this.#deadLetters?.close(), this.#badRecords instanceof JobDeadLetters && this.#badRecords.close()]);
  }

  /**
   * Whether the record may be one that crashes its workers. A record whose callback throws is rejected after `attempts` deliveries, so a
   * higher delivery count suggests that a worker crashed while holding it. This is only a suspicion: another record of that worker may have
   * caused the crash.
   */
  mayBePoisonPill({ attempt, crashes }: HeldRecord): boolean {
    const { retry, crashAttempts } = this.#options.runSettings;
    return attempt > retry.attempts || crashes >= crashAttempts;
  }

  /** Runs the application's callback, and acknowledges the record with the outcome.
   * @param held a record whose lock this consumer holds. */
  async process(held: HeldRecord): Promise<void> {
    const { client, subscription, runSettings } = this.#options;
    const { record, attempt } = held;
    const codecs = subscription.codecs.get(record.topic) ?? null;
    const boundCodecs = client.topicCodecs.bindTopic(codecs);
    const steps = stepsBeforeDecoding(boundCodecs, record);
    if (steps !== null && !(await this.#runSteps(steps, held))) return;
    const { stalledSends } = client.topicCodecs;
    const { mark } = stalledSends;
    let isDecoded = false;
    try {
      // Fail a suspected poison pill on its last delivery without running the callback. If the callback crashed this worker too, the record
      // would never get its dead letter.
      const isLast = held.isLast || held.crashes + 1 >= runSettings.crashAttempts + EXTRA_DELIVERIES_FOR_CRASHES;
      if (this.mayBePoisonPill(held) && isLast)
        throw new UnrecoverableError(`it was already delivered ${attempt - 1} times, and its workers exited without acknowledging it`);
      const decoded = decodeRecord({ codecs, boundCodecs }, record);
      isDecoded = true;
      const { telemetry } = client;
      if (telemetry === null) await this.#call(decoded, held);
      else await telemetry.process(record, { group: subscription.group, attempt, isJob: true }, () => this.#call(decoded, held));
      this.#finish(held, ACCEPTED);
    } catch (error) {
      if (!isDecoded) await this.#handleUndecoded(held, error);
      else if (!isUnrecoverable(error) && stalledSends.anySince(mark)) await this.#releaseAfterStall(held, error);
      else await this.#handleFailure(held, error);
    }
  }

  async #releaseAfterStall(held: HeldRecord, error: unknown): Promise<void> {
    const { topic, partition, offset } = held.record;
    this.#options.client.cluster.logger.warn({ topic, partition, offset, error: messageOf(error) }, FAILED_WHILE_STALLED);
    await this.#options.client.topicCodecs.stalledSends.waitUntilNone(this.#options.ending);
    this.#releaseUntouched(held);
  }

  async #handleUndecoded(held: HeldRecord, error: unknown): Promise<void> {
    if (error instanceof ConsumeError) return this.#stopAt(held, error);
    if (!(error instanceof RecordDecodeError) || this.#badRecords === null) return await this.#handleFailure(held, error);
    if (this.#badRecords instanceof JobDeadLetters) return await this.#deadLetter(this.#badRecords, held, error, 0);
    try {
      await this.#badRecords.handle(held.record, error);
      this.#finish(held, { kind: REJECT });
    } catch (failure) {
      this.#stopAt(held, failure);
    }
  }

  #stopAt(held: HeldRecord, error: unknown): void {
    this.#options.onFatalError(error);
    this.#releaseUntouched(held);
  }

  /** Waits for the codecs, while the record's lock is renewed.
   * @returns false if this consumer no longer holds the record */
  async #runSteps(steps: readonly CodecStep<void>[], held: HeldRecord): Promise<boolean> {
    const ended = new AbortController();
    const signals = [this.#options.ending, held.signal];
    const stopListening = signals.map((signal) => onAbort(signal, () => ended.abort()));
    if (signals.some(({ aborted }) => aborted)) ended.abort();
    try {
      for (const step of steps) await this.#options.client.topicCodecs.run(step, held.record.topic, ended.signal);
      return true;
    } catch (cause) {
      if (!ended.signal.aborted) this.#options.onFatalError(codecFailedError(held.record, cause));
      this.#releaseUntouched(held);
      return false;
    } finally {
      for (const stop of stopListening) stop();
    }
  }

  /** Gives the record back without using up an attempt. */
  #releaseUntouched(held: HeldRecord): void {
    if (!held.isLost) void this.#options.locks.acknowledge(held, { kind: RELEASE, untouched: true });
  }

  #call(decoded: unknown, held: HeldRecord): Promise<void> | void {
    const { callback, timeoutMs } = this.#options.runSettings;
    if (timeoutMs === null) {
      const result = callback(decoded, held);
      return isThenable(result) ? this.#options.callbacks.track(result) : undefined;
    }
    return withTimeout(this.#options.client.cluster.host.clock, timeoutMs, (timeout) => {
      onAbort(timeout, () => held.abort(timeout.reason));
      return this.#options.callbacks.track(callback(decoded, held));
    });
  }

  /** Acknowledges the record without waiting for the broker: the next record may begin meanwhile. */
  #finish(held: HeldRecord, outcome: Outcome): void {
    this.#hasProcessedAny = true;
    void this.#options.locks.acknowledge(held, outcome).then((error) => {
      if (error === null) return this.#options.onDone(held.record);
      this.#failedAcks.push(held);
      if (this.#failedAcks.length === 1) this.#options.client.cluster.host.clock.soon(() => this.#logFailedAcks(error));
    });
  }

  /** Logs the failed acknowledgements in one line, because a broker that has died or was replaced causes many at a time. */
  #logFailedAcks({ message }: ProtocolError): void {
    const records = this.#failedAcks.splice(0);
    const [first] = records;
    if (first === undefined) return;
    const { topic, partition } = first.at;
    const others = records.length === 1 ? "" : ` and ${records.length - 1} more`;
    this.#options.client.cluster.logger.warn(
      { group: this.#options.subscription.group, topic, partition, offset: first.offset, count: records.length },
      `the record of ${topic}-${partition} at offset ${first.offset}${others} was processed, but its acknowledgement was not confirmed, so it may be redelivered: ${message}`,
    );
  }

  async #handleFailure(held: HeldRecord, error: unknown): Promise<void> {
    const { retry } = this.#options.runSettings;
    // The broker cannot tell whether a worker that died had started a record or only prefetched it, so one such delivery is made up for.
    const attempts = retry.attempts + (held.hasCrashed ? 1 : 0);
    const { record, attempt } = held;
    const { topic, partition, offset } = record;
    const { logger } = this.#options.client.cluster;
    // This consumer has lost the record's lock, so it can no longer acknowledge the record.
    if (held.isLost) return;
    if (this.#options.ending.aborted && isCausedByClose(error)) {
      logger.warn({ topic, partition, offset, error: messageOf(error) }, "the shutdown has interrupted a job; this attempt does not count");
      return this.#releaseUntouched(held);
    }
    const isRejected = isUnrecoverable(error);
    if (!this.#hasProcessedAny && !isRejected) {
      this.#hasProcessedAny = true;
      // The very first record failed, so probably all will. This is logged as an error, because the default logger shows no warnings.
      logger.error(
        { topic, partition, offset, error: messageOf(error) },
        `the first record of this worker, of ${topic}-${partition} at offset ${offset}, failed: ${messageOf(error)}. Later failures are logged as warnings; give the client a logger to see them`,
      );
    }
    // Retry if both `attempts` and the delivery limit allow it. A decode error is not retried, because it would happen each time.
    const wantsRetry = attempt < attempts && !isRejected && !(error instanceof RecordDecodeError);
    if (wantsRetry && !held.isLast) {
      const pauseMs = backoffAfter(retry, attempt, error, logger);
      logger.warn(
        { topic, partition, offset, error: messageOf(error) },
        `processing failed; attempt ${attempt + 1} of ${attempts} follows in ${pauseMs} ms`,
      );
      void this.#options.locks.acknowledge(held, { kind: RELEASE, pauseMs });
      return;
    }
    if (this.#deadLetters === null) {
      logger.error(
        { topic, partition, offset, error: messageOf(error) },
        `the record of ${topic}-${partition} at offset ${offset} is dropped after ${attempt} attempts, because deadLetterTopic is false: ${messageOf(error)}`,
      );
      void this.#options.locks.acknowledge(held, { kind: REJECT });
      return;
    }
    await this.#deadLetter(this.#deadLetters, held, error, attempt);
  }

  async #deadLetter(deadLetters: JobDeadLetters, held: HeldRecord, error: unknown, attempts: number): Promise<void> {
    try {
      await deadLetters.add(held.record, error, attempts);
      this.#finish(held, { kind: REJECT, deadLettered: true });
    } catch (failure) {
      const { topic, partition, offset } = held.record;
      this.#options.client.cluster.logger.error({ topic, partition, offset, error: messageOf(failure) }, messageOf(failure));
      // The record is redelivered later. `untouched` keeps this delivery from counting, so the record is not mistaken for a poison pill.
      void this.#options.locks.acknowledge(held, { kind: RELEASE, untouched: true, pauseMs: DEAD_LETTER_RETRY_MS });
    }
  }
}
