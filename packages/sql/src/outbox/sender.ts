import { OptionError, type OutgoingRecord, ProduceError, type Topic } from "@ottla/client";
import {
  type ClientContext,
  completeRecord,
  copyOfRecord,
  needsExtensionsError,
  type SerializedRecord,
  serializeRecord,
  topicName,
  withHeaders,
} from "@ottla/client/internal";
import { asBuffer, deadline, messageOf, splitBySize } from "@ottla/runtime";
import { SqlError } from "../errors.ts";
import type { Executor } from "../sql/executor.ts";
import { originalOf } from "../sql/lending.ts";
import { IdentityCheck } from "./identity.ts";
import { type Mark, placeMark } from "./marks.ts";
import { Monitor } from "./monitor.ts";
import { type NewRow, OutboxRows } from "./rows.ts";

/** The limits of one INSERT. They are below every database's limits on the number of values and the size of a statement. */
const INSERT_ROWS = 100;
const INSERT_BYTES = 1_000_000;

export type AnyTopic = string | Topic<unknown, unknown>;
export type AnyRecord = OutgoingRecord<unknown, unknown>;
/** The encoded records of a send, with one array of rows for each INSERT. */
type Encoding = NewRow[][] | Promise<NewRow[][]>;

/**
 * For each transaction, the latest unfinished send that uses a mark (see marks.ts), whichever outbox it goes to. A later send waits for
 * that send. Otherwise the later send could insert its rows first, or release the savepoint with which the earlier send tests whether a
 * transaction is open.
 */
const markedSends = new WeakMap<object, Promise<void>>();

/** Encodes records and writes them to the outbox. It needs no broker, so that the application works while the cluster is down. */
export class Sender<Tx> {
  readonly monitor: Monitor<Tx>;
  readonly #client: ClientContext;
  readonly #sql: Executor<Tx>;
  readonly #rows: OutboxRows<Tx>;
  readonly #identity: IdentityCheck<Tx>;
  readonly #maxRecordBytes: number;

  constructor(client: ClientContext, sql: Executor<Tx>, maxRecordBytes: number) {
    this.monitor = new Monitor(client, sql);
    this.#client = client;
    this.#sql = sql;
    this.#rows = new OutboxRows(sql);
    this.#identity = new IdentityCheck(client.cluster, sql);
    this.#maxRecordBytes = maxRecordBytes;
  }

  /** Throws for a wrong `tx` instead of rejecting, so that a synchronous transaction of better-sqlite3 is rolled back. */
  send(given: Tx, topic: AnyTopic, records: readonly AnyRecord[]): Promise<void> {
    const { adapter } = this.#sql;
    const original = originalOf(given);
    const tx = Object(original) === original ? (adapter.resolve?.(original) ?? original) : original;
    const isTransaction = Object(tx) === tx && !records.includes(undefined as never) && this.#sql.isTransaction(tx);
    // `isCallerOutside` relies on the async context, which a callback can lose. It is not asked if the caller passed a stand-in for the
    // transaction (see `lend` in lending.ts), because a stand-in works only while its transaction is open.
    if (isTransaction === false || (given === original && adapter.isCallerOutside?.() === true)) throw noTransactionError();
    this.monitor.checkLater();
    // The records are encoded before the wait for earlier sends, because the caller may reuse its buffers.
    const encoding = this.#encodeAll(topic, records);
    if (encoding instanceof Promise) encoding.catch(() => {}); // awaited below, unless something has failed before
    const isImmediate = Array.isArray(encoding) && encoding.length <= 1 && !markedSends.has(tx as object);
    const needsMark = isTransaction === undefined || !(isImmediate || this.#sql.owns(tx));
    return this.#sql.send(tx, async () => {
      const { names } = this.#sql;
      await (needsMark ? this.#insertMarked(tx, topic, encoding, isTransaction) : this.#insert(tx, topic, encoding));
      await this.#identity.check(tx, names);
    });
  }

  /**
   * If the rows are already encoded and the adapter has no `lockChanges`, the first INSERT is passed to the driver synchronously, and so
   * before the caller's COMMIT or ROLLBACK.
   */
  async #insert(tx: Tx, topic: AnyTopic, encoding: Encoding, mark?: Mark): Promise<void> {
    const { adapter } = this.#sql;
    if (adapter.lockChanges !== undefined) await adapter.lockChanges(tx);
    for (const rows of Array.isArray(encoding) ? encoding : await encoding)
      await this.#rows.insert(tx, topicName(topic), rows, this.#nowMs(), mark);
  }

  /**
   * Inserts the rows under a mark (see marks.ts). A send needs one if it takes several steps, and the application may end its transaction
   * or savepoint between those steps without our knowledge.
   * @param isTransaction undefined if the server must confirm that the mark is part of a transaction
   */
  async #insertMarked(tx: Tx, topic: AnyTopic, encoding: Encoding, isTransaction: true | undefined): Promise<void> {
    const earlier = markedSends.get(tx as object);
    const token = (asBuffer(this.#client.cluster.host.random.bytes(8)).readBigUInt64BE() >> 12n) + 1n;
    const prepare = async (mark: Mark): Promise<NewRow[][]> => {
      await earlier;
      if (!(isTransaction ?? (await mark.confirm()))) throw noTransactionError();
      return await encoding;
    };
    const sending = placeMark(this.#sql, tx, token, this.#nowMs()).then(async (mark) => {
      const rows = await prepare(mark).catch(async (error: unknown) => {
        await mark.remove().catch(() => {}); // the first error says more
        throw error;
      });
      await this.#insert(tx, topic, rows, mark);
      // An error of `mark.remove` is logged as well as thrown. If another branch of a `Promise.all` has caused the rollback, the
      // application sees only that branch's error, and would miss this one.
      const report = (error: unknown): never => {
        if (error instanceof SqlError) this.#client.cluster.logger.error({}, error.message);
        throw error;
      };
      if (!(await mark.remove().catch(report))) throw noTransactionError();
    });
    const settled = sending.catch(() => {});
    markedSends.set(tx as object, settled);
    await settled;
    if (markedSends.get(tx as object) === settled) markedSends.delete(tx as object);
    await sending;
  }

  #nowMs(): number {
    return Math.floor(this.#client.cluster.host.clock.wallMs());
  }

  #encodeAll(topic: AnyTopic, inputs: readonly AnyRecord[]): Encoding {
    try {
      const name = legalName(topicName(topic));
      const rows = inputs.map((input) => ({ record: this.#serialize(topic, input), hasTimestamp: input.timestamp !== undefined }));
      if (rows.every(({ record }) => record.pending === null)) return this.#inStatements(name, rows);
      const completing = rows.map(async (row) => ({ ...row, record: await this.#runCodecSteps(name, row.record) }));
      return Promise.all(completing).then((complete) => this.#inStatements(name, complete));
    } catch (error) {
      return Promise.reject(error);
    }
  }

  #serialize(topic: AnyTopic, input: AnyRecord): SerializedRecord {
    const { cluster, topicCodecs, telemetry } = this.#client;
    const record = copyOfRecord(serializeRecord(topic, input, cluster.host.clock.wallMs(), topicCodecs.bindTopic(topic)));
    if (record.isDelayed && !cluster.traits.hasExtensions) throw needsExtensionsError("deliverAt");
    return telemetry === null ? record : withHeaders(record, telemetry.activeHeaders(record.headers));
  }

  #inStatements(topic: string, rows: readonly NewRow[]): NewRow[][] {
    for (const { record } of rows) this.#checkSize(topic, record);
    return [...splitBySize(rows, INSERT_BYTES, ({ record }) => Math.max(record.bytes, INSERT_BYTES / INSERT_ROWS))];
  }

  #checkSize(name: string, record: SerializedRecord): void {
    const fields = [record.key, record.value, ...record.headers.flatMap(({ key, value }) => [key, value])];
    const bytes = fields.reduce((sum, field) => sum + Buffer.byteLength(field ?? ""), 0);
    if (bytes <= this.#maxRecordBytes) return;
    const why = `the limit is ${this.#maxRecordBytes}; raise the outbox's maxRecordBytes and the topic's max.message.bytes`;
    throw new ProduceError("MESSAGE_TOO_LARGE", name, null, "not-appended", `Cannot send a record of ${bytes} bytes to "${name}": ${why}`);
  }

  async #runCodecSteps(topic: string, record: SerializedRecord): Promise<SerializedRecord> {
    if (record.pending === null) return record;
    const { cluster, topicCodecs } = this.#client;
    const { signal, cancel } = deadline(
      cluster.host.clock,
      cluster.requestTimeoutMs,
      `The schema registry's response for "${topic}"`,
      cluster.closing,
    );
    try {
      const [key = null, value = null] = await Promise.all(
        [record.pending?.key, record.pending?.value].map(async (step) => step && Buffer.from(await topicCodecs.run(step, topic, signal))),
      );
      return completeRecord(topic, record, key, value);
    } catch (cause) {
      // If the send runs in a consumer's callback, the error code REGISTRY_TIMEOUT keeps the consumer from blaming the record that it is
      // processing.
      throw signal.aborted ? Object.assign(new Error(messageOf(cause), { cause }), { code: "REGISTRY_TIMEOUT" }) : cause;
    } finally {
      cancel();
    }
  }
}

function noTransactionError(): OptionError {
  const fix = "pass the one that makes your writes (in TypeORM, its manager), as in await outbox.send(tx, topic, record)";
  return new OptionError("tx", `Cannot send to the outbox without an open transaction: ${fix}`);
}

/** @throws OptionError */
export function legalName(topic: string): string {
  if (typeof topic === "string" && /^[\w.-]{1,249}$/.test(topic)) return topic;
  throw new OptionError("topic", `Cannot use topic ${JSON.stringify(topic)}: it must be 1 to 249 ASCII letters, digits, ".", "_" and "-"`);
}
