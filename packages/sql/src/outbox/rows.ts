import type { OutgoingRecord } from "@ottla/client";
import type { SerializedRecord } from "@ottla/client/internal";
import { DELIVER_AT } from "@ottla/protocol";
import { asBuffer, hashOf } from "@ottla/runtime";
import type { Value } from "../sql/adapter.ts";
import { type Bind, type Executor, textOf } from "../sql/executor.ts";

const BATCH_BYTES = 8 * 1024 * 1024;
const MAX_ERROR_LENGTH = 1_000;

export interface OutboxStatus {
  /** The rows that are not sent yet, without the parked ones. */
  readonly waiting: number;
  /** The rows that the cluster has rejected. */
  readonly parked: number;
  /** Of the oldest waiting row; 0 if there is none. */
  readonly oldestAgeMs: number;
}

export interface OutboxRow {
  readonly id: bigint;
  readonly topic: string;
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly details: string;
  readonly createdMs: number;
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
  /** Otherwise the record gets the time at which it is relayed, so that retention does not delete one that has waited for long. */
  readonly hasTimestamp: boolean;
}

/** The statements on the outbox table. */
export class OutboxRows<Tx> {
  readonly #sql: Executor<Tx>;
  readonly #table: string;

  constructor(sql: Executor<Tx>) {
    this.#sql = sql;
    this.#table = sql.tables.outbox;
  }

  async insert(tx: Tx, topic: string, rows: readonly NewRow[], nowMs: number): Promise<void> {
    const valuesOf = (row: NewRow, bind: Bind): string => {
      const [key, value] = [bytesOf(row.record.key), bytesOf(row.record.value)];
      const keyHash = key && asBuffer(hashOf("sha256", Buffer.concat([Buffer.from(`${topic} `), key]))).readBigInt64BE();
      return `(${[topic, key, value, detailsOf(row), keyHash, row.record.bytes, nowMs].map(bind).join(", ")})`;
    };
    const columns = "topic, record_key, record_value, details, key_hash, size_bytes, created_ms";
    await this.#sql.query(
      tx,
      (bind) => `insert into ${this.#table} (${columns}) values ${rows.map((row) => valuesOf(row, bind)).join(", ")}`,
    );
  }

  /** The oldest rows that can be sent. It never starts after an earlier batch, because ids are not in the order of commits. */
  next(tx: Tx, limit: number): Promise<OutboxRow[]> {
    const table = this.#table;
    const isDue = `o.parked <> 1 and not exists (select 1 from ${table} p where p.parked = 1 and p.key_hash = o.key_hash)`;
    const sizes = `select o.id, o.size_bytes from ${table} o where ${isDue} order by o.id limit ${limit}`;
    const sums = `select id, sum(size_bytes) over (order by id) - size_bytes as earlier from (${sizes}) sizes`;
    return this.#select(tx, `${isDue} and o.id <= (select max(id) from (${sums}) sums where earlier < ${BATCH_BYTES})`, limit);
  }

  byIds(tx: Tx, ids: readonly bigint[]): Promise<OutboxRow[]> {
    return this.#select(tx, `o.id in (${ids.join(", ")})`, ids.length);
  }

  async delete(tx: Tx, rows: readonly OutboxRow[]): Promise<void> {
    // After a failover of the database, a newer row may have one of the ids.
    const newestMs = Math.max(...rows.map(({ createdMs }) => createdMs));
    const ids = rows.map(({ id }) => id).join(", ");
    await this.#sql.query(tx, () => `delete from ${this.#table} where id in (${ids}) and created_ms <= ${newestMs}`);
  }

  async park(tx: Tx, rows: readonly OutboxRow[], error: string): Promise<void> {
    const ids = rows.map(({ id }) => id).join(", ");
    const text = asciiJson(error.slice(0, MAX_ERROR_LENGTH)).slice(1, -1).replaceAll('\\"', '"');
    await this.#sql.query(tx, (bind) => `update ${this.#table} set parked = 1, error = ${bind(text)} where id in (${ids})`);
  }

  async unpark(tx: Tx): Promise<void> {
    await this.#sql.query(tx, () => `update ${this.#table} set parked = 0, error = null where parked = 1`);
  }

  async status(tx: Tx, nowMs: number): Promise<OutboxStatus> {
    const { toText } = this.#sql.syntax;
    const columns = `${toText("parked")} as kind, ${toText("count(*)")} as total, ${toText("min(created_ms)")} as oldest`;
    const kinds = await this.#sql.query<Record<"kind" | "total" | "oldest", string>>(
      tx,
      () => `select ${columns} from ${this.#table} group by parked`,
    );
    const [waiting, parked] = ["0", "1"].map((wanted) => kinds.find(({ kind }) => kind === wanted));
    return {
      waiting: Number(waiting?.total ?? 0),
      parked: Number(parked?.total ?? 0),
      oldestAgeMs: Math.max(0, nowMs - Number(waiting?.oldest ?? nowMs)),
    };
  }

  async #select(tx: Tx, condition: string, limit: number): Promise<OutboxRow[]> {
    const { toText } = this.#sql.syntax;
    const columns = `${toText("o.id")} as number, topic, record_key as k, record_value as v, details, ${toText("created_ms")} as created`;
    type Selected = Record<"number" | "created", string> & Record<"topic" | "details", Value> & Record<"k" | "v", Uint8Array | null>;
    const rows = await this.#sql.query<Selected>(
      tx,
      () => `select ${columns} from ${this.#table} o where ${condition} order by o.id limit ${limit}`,
    );
    return rows.map(({ number, topic, k, v, details, created }) => ({
      id: BigInt(number),
      topic: textOf(topic),
      key: k,
      value: v,
      details: textOf(details),
      createdMs: Number(created),
    }));
  }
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

function detailsOf({ record: { headers, partition, timestamp, isDelayed }, hasTimestamp }: NewRow): string {
  const deliverAt = isDelayed ? headers.find(({ key }) => key === DELIVER_AT)?.value : null;
  return asciiJson({
    headers: headers.length === 0 ? undefined : headers.map(({ key, value }) => [key, value && asBuffer(value).toString("base64")]),
    partition: partition ?? undefined,
    timestamp: hasTimestamp ? timestamp : undefined,
    deliverAt: deliverAt ? Number(textOf(deliverAt)) : undefined,
  });
}

/** So that the encoding of the connection does not matter. */
function asciiJson(value: unknown): string {
  return JSON.stringify(value).replace(/[\u0080-\uffff]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

function bytesOf(field: Value | null): Uint8Array | null {
  return typeof field === "string" ? Buffer.from(field) : field;
}
