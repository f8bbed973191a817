import {
  OptionError,
  type Ottla,
  type OutgoingRecord,
  type OutgoingRecordFor,
  type ProducerOptions,
  type TopicAccepting,
} from "@ottla/client";
import { rejectUnknownOptions, wholeNumberOption } from "@ottla/client/internal";
import { requireMatchingClient } from "../client-version.ts";
import type { Database } from "../database.ts";
import { DEFAULT_TIMEOUT_MS, type Executor } from "../sql/executor.ts";
import { runRelay } from "./election.ts";
import { FIRST_BATCH_ROWS, OutboxRows, type OutboxStatus } from "./rows.ts";
import { type AnyRecord, type AnyTopic, Sender } from "./sender.ts";

export interface OutboxOptions {
  /** The limit for key, value and headers together. 1 000 000 by default, just below the default of `max.message.bytes`. */
  readonly maxRecordBytes?: number;
}

export interface RelayOptions extends Pick<ProducerOptions, "compression" | "partitioner"> {
  readonly signal?: AbortSignal;
  /** How often an idle relay polls the outbox table for rows that other processes have inserted. 250 ms by default. */
  readonly pollIntervalMs?: number;
  /**
   * The timeout of the relay's transactions. Over Kafka's protocol, it is also the session timeout of the relay's consumer group. A frozen
   * relay holds up the outbox for about this long. 10 000 ms by default.
   */
  readonly transactionTimeoutMs?: number;
}

/** Create one for each database, and share it.
 * @throws OptionError */
export function createOutbox<Tx>(ottla: Ottla, database: Database<Tx>, options: OutboxOptions = {}): Outbox<Tx> {
  if (ottla?.context === undefined || database?.executor === undefined)
    throw new OptionError("database", "Cannot create an outbox: it needs a client and an adapter, as in createOutbox(ottla, fromPg(pool))");
  requireMatchingClient(ottla.context);
  return new Outbox(ottla, database.executor, options);
}

/** Sends records if and only if a transaction of the database commits. */
export class Outbox<Tx> {
  readonly #ottla: Ottla;
  readonly #sql: Executor<Tx>;
  readonly #sender: Sender<Tx>;

  /** @internal */
  constructor(ottla: Ottla, sql: Executor<Tx>, options: OutboxOptions) {
    rejectUnknownOptions("the outbox", options, ["maxRecordBytes"]);
    const maxBytes = wholeNumberOption("maxRecordBytes", options.maxRecordBytes, 1_000_000, { min: 1, max: 100_000_000, unit: "bytes" });
    this.#ottla = ottla;
    this.#sql = sql;
    this.#sender = new Sender(ottla.context, sql, maxBytes);
    this.#sender.monitor.exportMetrics();
  }

  /** Encodes the record, and inserts it with the transaction. Await it like any query.
   * @throws ProduceError if it is invalid or too large; SqlError if the table is missing; OptionError; errors of the driver */
  send<V, K, T extends boolean = boolean>(tx: Tx, topic: TopicAccepting<V, K, T>, record: OutgoingRecordFor<V, K, T>): Promise<void>;
  send(tx: Tx, topic: string, record: OutgoingRecord): Promise<void>;
  send(tx: Tx, topic: AnyTopic, record: AnyRecord): Promise<void> {
    return this.#sender.send(tx, topic, [record]);
  }

  /** Like {@link send}, with fewer statements. */
  sendAll<V, K, T extends boolean = boolean>(
    tx: Tx,
    topic: TopicAccepting<V, K, T>,
    records: readonly OutgoingRecordFor<V, K, T>[],
  ): Promise<void>;
  sendAll(tx: Tx, topic: string, records: readonly OutgoingRecord[]): Promise<void>;
  sendAll(tx: Tx, topic: AnyTopic, records: readonly AnyRecord[]): Promise<void> {
    return this.#sender.send(tx, topic, records);
  }

  /**
   * Relays committed rows to their topics until the signal aborts or the client closes. Any number of processes may call it, and one at a
   * time is active. If the database or the cluster is down, even when `run` is called, the relay waits for it.
   * @throws SqlError; the error of a database or cluster that denies access
   */
  async run(options: RelayOptions = {}): Promise<void> {
    rejectUnknownOptions("outbox.run", options, ["signal", "pollIntervalMs", "transactionTimeoutMs", "compression", "partitioner"]);
    const { signal, pollIntervalMs, transactionTimeoutMs, ...producer } = options;
    const settings = {
      producer,
      pollIntervalMs: wholeNumberOption("pollIntervalMs", pollIntervalMs, 250, { min: 1, max: 60_000, unit: "ms" }),
      transactionTimeoutMs: wholeNumberOption("transactionTimeoutMs", transactionTimeoutMs, 10_000, {
        min: 6_000,
        max: 300_000,
        unit: "ms",
      }),
    };
    await runRelay({ ottla: this.#ottla, sql: this.#sql, settings, limit: FIRST_BATCH_ROWS }, this.#sender.monitor, signal);
  }

  status(): Promise<OutboxStatus> {
    return this.#sender.monitor.status();
  }

  /** Lets the relay try all parked rows again (see {@link OutboxStatus.parked}). */
  retryParked(): Promise<void> {
    return this.#sql.locking(this.#ottla.context.cluster.host.clock, DEFAULT_TIMEOUT_MS, (tx) => new OutboxRows(this.#sql).unpark(tx));
  }
}
