import type { OutgoingRecord } from "@ottla/client";
import type { SerializedRecord } from "@ottla/client/internal";
import { DELIVER_AT } from "@ottla/protocol";
import { asBuffer, hashOf, splitBySize } from "@ottla/runtime";
import { noEffectError } from "../errors.ts";
import type { Value } from "../sql/adapter.ts";
import { textOf } from "../sql/columns.ts";
import type { Executor } from "../sql/executor.ts";
import type { Mark } from "./marks.ts";

export const BATCH_ROWS = 4_000;
/**
 * The most rows in a relay's first batch, which must be small enough for a slow link. The relay then adapts its limit, up to `BATCH_ROWS`.
 */
export const FIRST_BATCH_ROWS = 125;
/**
 * For a row that is larger than this, the first query of a poll returns only the row's size and not its content. A second query then reads
 * the content of the rows that fit into the batch.
 */
const SMALL_ROW_BYTES = 2 * 1024;
const BATCH_BYTES = BATCH_ROWS * SMALL_ROW_BYTES;
/** The most headers in one batch. A header of a few bytes takes hundreds of bytes in memory. */
const BATCH_HEADERS = 100_000;
const MAX_ERROR_LENGTH = 1_000;

export interface OutboxStatus {
  /** The rows that are not sent yet, without the parked ones. */
  readonly waiting: number;
  /**
   * The rows that the relay has set aside until `retryParked` is called: those that the cluster has rejected, and later rows with the same
   * topic and key.
   */
  readonly parked: number;
  /** The age of the oldest waiting row; 0 if there is none. */
  readonly oldestAgeMs: number;
}

export interface OutboxRow {
  readonly id: bigint;
  readonly topic: string;
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly details: string;
  readonly createdMs: number;
  readonly bytes: number;
  /** Whether another row with its topic and key is parked. */
  readonly isBlocked: boolean;
}

interface Details {
  /** Values are in base64. */
  readonly headers?: readonly (readonly [string, string | null])[];
  readonly partition?: number;
  readonly timestamp?: number;
  readonly deliverAt?: number;
}

export interface NewRow {
  readonly record: SerializedRecord;
  /**
   * Whether the application has set the timestamp. If not, the record gets the time at which it is relayed, so that retention does not
   * immediately delete a record that has waited for long.
   */
  readonly hasTimestamp: boolean;
}

/** The statements on the outbox table. */
export class OutboxRows<Tx> {
  readonly #sql: Executor<Tx>;

  constructor(sql: Executor<Tx>) {
    this.#sql = sql;
  }

  get #table(): string {
    return this.#sql.names.outbox;
  }

  async insert(tx: Tx, topic: string, rows: readonly NewRow[], nowMs: number, mark?: Mark): Promise<void> {
    const columns = "topic, record_key, record_value, details, key_hash, size_bytes, created_ms";
    await this.#sql.query(tx, (bind) => {
      const tuples = rows.map((row) => {
        const [key, value] = [toBytes(row.record.key), toBytes(row.record.value)];
        const keyHash = key && asBuffer(hashOf("sha256", Buffer.concat([Buffer.from(`${topic} `), key]))).readBigInt64BE();
        return [topic, key, value, detailsOf(row), keyHash, row.record.bytes, nowMs].map(bind).join(", ");
      });
      const source = mark?.guard(tuples) ?? `values (${tuples.join("), (")})`;
      return `insert into ${this.#table} (${columns}) ${source}`;
    });
  }

  /**
   * The oldest rows that are not parked. The query always starts at the lowest id and not after the previous batch, because a row with a
   * lower id may be committed later.
   */
  async next(tx: Tx, limit: number): Promise<OutboxRow[]> {
    const [batch = []] = splitBySize(await this.#nextByBytes(tx, limit), BATCH_HEADERS, headerCountOf);
    return batch;
  }

  async #nextByBytes(tx: Tx, limit: number): Promise<OutboxRow[]> {
    // The condition is "parked <> 1". With "parked = 0", Postgres expects few rows in a table without statistics, and sorts the whole
    // backlog.
    const rows = await this.#select(
      tx,
      `o.parked <> 1 order by o.id limit ${limit}`,
      (column) => `case when size_bytes <= ${SMALL_ROW_BYTES} then ${column} end`,
    );
    if (rows.every(({ bytes }) => bytes <= SMALL_ROW_BYTES)) return rows;
    let total = 0;
    const fitting = rows.filter(({ bytes }, at) => (total += bytes) <= BATCH_BYTES || at === 0);
    // A row is "blocked" if an earlier row with its topic and key is parked. We keep the `isBlocked` of the first query and ignore that of
    // the second, because the earlier row may be unparked between the two. That row is missing from this batch, so the later rows must stay
    // blocked, or the relay would send them before it.
    const blocked = new Set(fitting.flatMap(({ id, isBlocked }) => (isBlocked ? [id] : [])));
    return (
      await this.byIds(
        tx,
        fitting.map(({ id }) => id),
      )
    ).map((row) => ({ ...row, isBlocked: blocked.has(row.id) }));
  }

  byIds(tx: Tx, ids: readonly bigint[]): Promise<OutboxRow[]> {
    return this.#select(tx, `o.id in (${ids.join(", ")}) order by o.id`, (column) => column);
  }

  async delete(tx: Tx, rows: readonly OutboxRow[]): Promise<void> {
    // After a failover of the database, a newer row may have one of the ids. The condition on `created_ms` keeps that row from being
    // deleted unsent.
    const newestMs = Math.max(...rows.map(({ createdMs }) => createdMs));
    const ids = rows.map(({ id }) => id).join(", ");
    const condition = `id in (${ids}) and created_ms <= ${newestMs}`;
    await this.#sql.query(tx, () => `${this.#sql.syntax.deleteByIds(this.#table)} where ${condition}`);
    await this.#requireNone(tx, "DELETE", condition);
  }

  async park(tx: Tx, rows: readonly OutboxRow[], error: string): Promise<void> {
    const ids = rows.map(({ id }) => id).join(", ");
    const text = asciiJson(error.slice(0, MAX_ERROR_LENGTH)).slice(1, -1).replaceAll('\\"', '"');
    await this.#sql.query(
      tx,
      (bind) => `${this.#sql.syntax.updateByIds(this.#table)} set parked = 1, error = ${bind(text)} where id in (${ids})`,
    );
    await this.#requireNone(tx, "UPDATE", `id in (${ids}) and parked <> 1`);
  }

  /** Checks that the statement has had its effect. A row that stays as it was would be sent again and again. */
  async #requireNone(tx: Tx, statement: string, condition: string): Promise<void> {
    const left = await this.#sql.query(tx, () => `select 1 as found from ${this.#table} where ${condition}`);
    if (left.length > 0) throw noEffectError(statement, this.#sql.tables.outbox);
  }

  /**
   * Keeps parking and unparking from running at the same time. Otherwise a row could be parked behind a row that was just unparked, and
   * would block its key again.
   */
  async lockParking(tx: Tx): Promise<void> {
    await this.#sql.query(tx, () => `update ${this.#sql.names.relay} set claim = claim where id = 1`);
  }

  async unpark(tx: Tx): Promise<void> {
    await this.lockParking(tx);
    const { toText, updateByIds } = this.#sql.syntax;
    const parked = await this.#sql.query(tx, () => `select ${toText("id")} as number from ${this.#table} where parked = 1 and topic <> ''`);
    for (let from = 0; from < parked.length; from += BATCH_ROWS) {
      const ids = parked.slice(from, from + BATCH_ROWS).map(({ number }) => BigInt(textOf(number)));
      await this.#sql.query(tx, () => `${updateByIds(this.#table)} set parked = 0, error = null where id in (${ids.join(", ")})`);
    }
  }

  async status(tx: Tx, nowMs: number): Promise<OutboxStatus> {
    const { toText } = this.#sql.syntax;
    const columns = `${toText("parked")} as kind, ${toText("count(*)")} as total, ${toText("min(created_ms)")} as oldest`;
    const kinds = await this.#sql.query(tx, () => `select ${columns} from ${this.#table} group by parked`);
    const [waiting, parked] = ["0", "1"].map((wanted) => kinds.find(({ kind }) => textOf(kind) === wanted));
    return {
      waiting: Number(waiting?.["total"] ?? 0),
      parked: Number(parked?.["total"] ?? 0),
      oldestAgeMs: Math.max(0, nowMs - Number(waiting?.["oldest"] ?? nowMs)),
    };
  }

  async #select(tx: Tx, clauses: string, content: (column: string) => string): Promise<OutboxRow[]> {
    const { toText, bytes, hasPartialIndexes } = this.#sql.syntax;
    // Where the index is partial, we search with ">=". With "=" and statistics that show few keys, Postgres scans the table for each row.
    const nearest = `p.parked = 1 and p.key_hash ${hasPartialIndexes ? ">=" : "="} o.key_hash order by p.key_hash limit 1`;
    const columns = [
      `${toText("o.id")} as number, topic, ${toText("created_ms")} as created, ${toText("size_bytes")} as size`,
      `${content(bytes.select("record_key"))} as k, ${content(bytes.select("record_value"))} as v, ${content("details")} as details`,
      `case when o.key_hash is null then null when o.key_hash = (select p.key_hash from ${this.#table} p where ${nearest}) then 'yes' end as blocked`,
    ];
    const rows = await this.#sql.query(tx, () => `select ${columns.join(", ")} from ${this.#table} o where ${clauses}`);
    return rows.map(({ number, topic, k, v, details, created, size, blocked }) => ({
      id: BigInt(textOf(number)),
      topic: textOf(topic),
      key: k === null ? null : bytes.read(k),
      value: v === null ? null : bytes.read(v),
      details: textOf(details ?? ""),
      createdMs: Number(created),
      bytes: Number(size),
      isBlocked: blocked !== null,
    }));
  }
}

/** Whether a consumer has written the row as a dead letter, which always has this header. */
export function isDeadLetter({ details }: OutboxRow): boolean {
  return details.includes('["dead-letter.topic",');
}

export function recordOf({ key, value, details }: OutboxRow): OutgoingRecord {
  if (details === "{}") return { key, value };
  const { headers = [], ...others }: Details = JSON.parse(details);
  return {
    key,
    value,
    headers: headers.map(([name, base64]) => [name, base64 === null ? null : Buffer.from(base64, "base64")] as const),
    ...others,
  };
}

/** Estimates the number of headers, so that the JSON need not be parsed. */
function headerCountOf({ details }: OutboxRow): number {
  return details.split("],[").length;
}

function detailsOf({ record: { headers, partition, timestamp, isDelayed }, hasTimestamp }: NewRow): string {
  const deliverAt = isDelayed ? headers.find(({ key }) => key === DELIVER_AT)?.value : null;
  return asciiJson({
    headers: headers.length === 0 ? undefined : headers.map(({ key, value }) => [key, value && asBuffer(value).toString("base64")]),
    partition: partition ?? undefined,
    timestamp: hasTimestamp ? timestamp : undefined,
    deliverAt: deliverAt ? Number(textOf(deliverAt)) : undefined,
  });
}

/** JSON with only ASCII characters, so that the encoding of the connection does not matter. */
function asciiJson(value: unknown): string {
  return JSON.stringify(value).replace(/[\u0080-\uffff]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

function toBytes(field: Value | null): Uint8Array | null {
  return typeof field === "string" ? Buffer.from(field) : field;
}
