import { OptionError, type Ottla, ProduceError, type Producer, type ProducerOptions } from "@ottla/client";
import { OpenTransaction } from "@ottla/client/internal";
import { assert, type ErrorName, ProtocolError, uuidFromBytes } from "@ottla/protocol";
import { abortable, type Clock, messageOf } from "@ottla/runtime";
import { noEffectError } from "../errors.ts";
import { DEFAULT_TIMEOUT_MS, type Executor } from "../sql/executor.ts";
import { PollTimer } from "./poll-timer.ts";
import { disagreement, fence, type Progress, readRelayRow, receiptOf, receiptRecord, type RelayRow } from "./progress.ts";
import { BATCH_ROWS, isDeadLetter, type OutboxRow, OutboxRows, recordOf } from "./rows.ts";

const DELIVERY_TIMEOUT_MS = 30_000;
const TOPIC_ERRORS: readonly ErrorName[] = ["UNKNOWN_TOPIC_OR_PARTITION", "TOPIC_AUTHORIZATION_FAILED", "INVALID_TOPIC_EXCEPTION"];
const RECORD_ERRORS: readonly ErrorName[] = [
  "MESSAGE_TOO_LARGE",
  "RECORD_LIST_TOO_LARGE",
  "INVALID_RECORD",
  "INVALID_TIMESTAMP",
  "CORRUPT_MESSAGE",
  "POLICY_VIOLATION",
  "UNSUPPORTED_VERSION",
];

export interface RelayParts<Tx> {
  readonly ottla: Ottla;
  readonly sql: Executor<Tx>;
  /**
   * The maximum number of rows in the next batch. After a failed batch it is half of that batch's rows. The halving isolates a row that the
   * cluster rejects, and also finds a batch size that a slow link can carry in time.
   */
  limit: number;
  readonly settings: { readonly producer: ProducerOptions; readonly pollIntervalMs: number; readonly transactionTimeoutMs: number };
}

/**
 * Sends the outbox's rows to their topics while this process is elected. If the cluster rejects rows, the relay tries smaller batches, and
 * parks the rows at fault: it flags them in the table, so that polls skip them. Any other failure ends this relay without a retry, and the
 * next relay finds out from the last receipt which step remains (ADR 0028).
 */
export class Relay<Tx> {
  readonly #parts: RelayParts<Tx>;
  readonly #name: string;
  readonly #signal: AbortSignal;
  readonly #clock: Clock;
  readonly #rows: OutboxRows<Tx>;
  readonly #claim: string;
  readonly #producer: Producer;
  #progress: Progress = { batch: 0, digest: "" };
  #receiptOffset = -1;

  constructor(parts: RelayParts<Tx>, name: string, signal: AbortSignal) {
    const { ottla, sql, settings } = parts;
    const { clock, random } = ottla.context.cluster.host;
    this.#parts = parts;
    this.#name = name;
    this.#signal = signal;
    this.#clock = clock;
    this.#rows = new OutboxRows(sql);
    this.#claim = uuidFromBytes(random.uuid());
    const timeouts = { transactionTimeoutMs: settings.transactionTimeoutMs, deliveryTimeoutMs: DELIVERY_TIMEOUT_MS };
    this.#producer = ottla.producer({ ...settings.producer, ...timeouts, transactionalId: name, lingerMs: 0 });
  }

  async run(onProgress: () => void): Promise<void> {
    const { sql, settings } = this.#parts;
    using timer = new PollTimer(this.#clock, settings.pollIntervalMs, sql.onSent);
    try {
      await this.#takeOver();
      while (!this.#signal.aborted) {
        timer.onPoll();
        const rows = await abortable(this.#poll(), this.#signal);
        if (rows.length > 0) await this.#relay(rows);
        onProgress();
        await timer.wait(rows.length, this.#signal);
      }
    } finally {
      await this.#producer.close({ timeoutMs: 1_000 });
    }
  }

  /**
   * Writes this relay's random id (its "claim") into the relay table first, and then fences the transactional id. Every relay keeps this
   * order. So if the table still has this claim afterwards, this relay has fenced every other relay that could send.
   */
  async #takeOver(): Promise<void> {
    const { ottla, sql } = this.#parts;
    await this.#locking(async (tx) => {
      await sql.query(tx, (bind) => `update ${sql.names.relay} set claim = ${bind(this.#claim)} where id = 1`);
      const stored = await readRelayRow(sql, tx);
      if (stored !== undefined && stored.claim !== this.#claim) throw noEffectError("UPDATE", sql.tables.relay);
    });
    const { receipt, offset } = await fence(ottla, this.#producer, this.#name, this.#signal);
    this.#receiptOffset = offset;
    const sent = await this.#locking(async (tx) => {
      const stored = await this.#requireClaim(tx);
      this.#progress = stored;
      if (stored.digest === receipt.digest) return [];
      const rows = receipt.batch === stored.batch + 1 ? await this.#rows.byIds(tx, receipt.ids.map(BigInt)) : [];
      if (receiptOf(stored, rows).digest !== receipt.digest) throw disagreement(sql.tables.relay, stored, receipt);
      return rows;
    });
    if (sent.length > 0) await this.#delete(sent, receipt);
  }

  #poll(): Promise<OutboxRow[]> {
    return this.#parts.sql.timed(this.#clock, DEFAULT_TIMEOUT_MS, async (tx) => {
      const rows = await this.#rows.next(tx, this.#parts.limit);
      if (rows.length > 0) await this.#requireClaim(tx, this.#progress);
      return rows;
    });
  }

  async #relay(rows: readonly OutboxRow[]): Promise<void> {
    const blocked = rows.filter(({ isBlocked }) => isBlocked);
    if (blocked.length > 0) return await this.#park(blocked, null);
    for (const [topic, letters] of Map.groupBy(rows.filter(isDeadLetter), (row) => row.topic))
      try {
        await this.#parts.ottla.context.ensureDeadLetterTopic(topic, this.#signal);
      } catch (error) {
        if (!(error instanceof ProtocolError) || error.retriable || this.#signal.aborted) throw error;
        return await this.#parkRejected(letters, error);
      }
    const receipt = receiptOf(this.#progress, rows);
    const slowAtMs = this.#clock.monotonicMs() + this.#parts.settings.transactionTimeoutMs / 4;
    try {
      this.#receiptOffset = await this.#producer.transaction(
        async (tx) => {
          assert(tx instanceof OpenTransaction, "a transaction is not from this client");
          // If the cluster has let our transactional id expire, another relay may have used that id without fencing this relay. It may
          // have sent these rows while this process was paused. So this relay ends, and the next relay learns from the last receipt which
          // rows were sent.
          if (tx.followsExpiry) throw new Error(`the transactional id "${this.#name}" has expired since the last batch`);
          for (const [topic, ofTopic] of Map.groupBy(rows, (row) => row.topic)) void tx.sendAll(topic, ofTopic.map(recordOf));
          // The error of this send is dropped, because the transaction rejects anyway with the first error of any send, which names the
          // topic at fault.
          const { offset } = await tx.send(this.#name, receiptRecord(receipt)).catch(() => ({ offset: Infinity }));
          if (offset <= this.#receiptOffset) throw new Error(`topic "${this.#name}" has lost records`);
          return offset;
        },
        { signal: this.#signal },
      );
    } catch (error) {
      this.#parts.limit = Math.ceil(rows.length / 2);
      return await this.#onRejected(rows, error);
    }
    if (this.#clock.monotonicMs() < slowAtMs) this.#parts.limit = Math.min(2 * this.#parts.limit, BATCH_ROWS);
    await this.#delete(rows, receipt);
  }

  /**
   * Parks the rows that the cluster has rejected. If they cannot be identified yet, it parks nothing, and the next batch is smaller.
   * Continuing cannot send a row twice, because a transaction with a rejected row was never committed.
   * @throws the error, unless rows are at fault
   */
  async #onRejected(rows: readonly OutboxRow[], error: unknown): Promise<void> {
    const rejected = error instanceof ProduceError && error.topic !== this.#name ? error : null;
    const ofTopic = rejected !== null && TOPIC_ERRORS.includes(rejected.error) ? rows.filter(({ topic }) => topic === rejected.topic) : [];
    const wasEdited = error instanceof SyntaxError || error instanceof OptionError;
    if (!wasEdited && ofTopic.length === 0 && !(rejected !== null && RECORD_ERRORS.includes(rejected.error))) throw error;
    // If a row names a partition, the error may only mean that this partition does not exist, so the topic's other rows are not parked.
    const isWholeTopic = ofTopic.length > 0 && ofTopic.every((row) => recordOf(row).partition === undefined);
    if (!isWholeTopic && rows.length > 1) return;
    await this.#parkRejected(isWholeTopic ? ofTopic : rows, error);
    if (isWholeTopic) this.#parts.limit = BATCH_ROWS;
  }

  async #parkRejected(parked: readonly OutboxRow[], error: unknown): Promise<void> {
    const { ottla, sql } = this.#parts;
    await this.#park(parked, messageOf(error));
    ottla.context.cluster.logger.error(
      { rows: parked.length, firstId: String(parked[0]?.id) },
      `rows of ${sql.tables.outbox} are parked until you call outbox.retryParked(), as are later rows with their keys: ${messageOf(error)}`,
    );
  }

  /**
   * @param rejection why the cluster has rejected the rows; null for rows that are only blocked by a parked row with the same key. That row
   *   may have been unparked after the poll, so such rows are parked only if they are still blocked
   */
  #park(rows: readonly OutboxRow[], rejection: string | null): Promise<void> {
    return this.#locking(async (tx) => {
      await this.#rows.lockParking(tx);
      await this.#requireClaim(tx, this.#progress);
      const current = await this.#rows.byIds(
        tx,
        rows.map(({ id }) => id),
      );
      const due = current.filter(({ isBlocked }) => isBlocked || rejection !== null);
      if (due.length > 0) await this.#rows.park(tx, due, rejection ?? "An earlier row with this key is parked");
    });
  }

  async #delete(rows: readonly OutboxRow[], next: Progress): Promise<void> {
    const { sql } = this.#parts;
    const { digest } = this.#progress;
    await this.#locking(async (tx) => {
      const table = sql.names.relay;
      await sql.query(
        tx,
        (bind) =>
          `update ${table} set batch = ${bind(next.batch)}, digest = ${bind(next.digest)} where id = 1 and digest = ${bind(digest)}`,
      );
      await this.#requireClaim(tx, next);
      await this.#rows.delete(tx, rows);
    });
    this.#progress = next;
  }

  async #requireClaim(tx: Tx, expected?: Progress): Promise<RelayRow> {
    const stored = await readRelayRow(this.#parts.sql, tx);
    if (stored?.claim !== this.#claim || stored.name !== this.#name) throw new Error("another relay has taken over");
    if (expected !== undefined && stored.digest !== expected.digest) throw new Error("the database has gone back");
    return stored;
  }

  #locking<T>(work: (tx: Tx) => Promise<T>): Promise<T> {
    return this.#parts.sql.locking(this.#clock, this.#parts.settings.transactionTimeoutMs, work);
  }
}
