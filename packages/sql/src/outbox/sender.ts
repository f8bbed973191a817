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
import { deadline, messageOf } from "@ottla/runtime";
import type { Executor } from "../sql/executor.ts";
import { originalOf } from "../sql/lending.ts";
import { Monitor } from "./monitor.ts";
import { type NewRow, OutboxRows } from "./rows.ts";

/** Below the limits of all databases on the values and the size of a statement. */
const INSERT_ROWS = 100;
const INSERT_BYTES = 1024 * 1024;

export type AnyTopic = string | Topic<unknown, unknown>;
export type AnyRecord = OutgoingRecord<unknown, unknown>;

/** Encodes records and writes them to the outbox. It needs no broker, so that the application works while the cluster is down. */
export class Sender<Tx> {
  readonly monitor: Monitor<Tx>;
  readonly #client: ClientContext;
  readonly #sql: Executor<Tx>;
  readonly #rows: OutboxRows<Tx>;
  readonly #maxRecordBytes: number;

  constructor(client: ClientContext, sql: Executor<Tx>, maxRecordBytes: number) {
    this.monitor = new Monitor(client, sql);
    this.#client = client;
    this.#sql = sql;
    this.#rows = new OutboxRows(sql);
    this.#maxRecordBytes = maxRecordBytes;
  }

  /** Throws for a wrong `tx` instead of rejecting, so that a synchronous transaction of better-sqlite3 is rolled back. */
  send(given: Tx, topic: AnyTopic, records: readonly AnyRecord[]): Promise<void> {
    const tx = originalOf(given);
    if (Object(tx) !== tx || records.includes(undefined as never) || this.#sql.adapter.isTransaction?.(tx) === false) {
      const fix = "pass it first, as in database.transaction((tx) => outbox.send(tx, topic, record))";
      throw new OptionError("tx", `Cannot send to the outbox without an open transaction: ${fix}`);
    }
    this.monitor.checkLater();
    // Before the wait for earlier sends, because the caller may reuse its buffers.
    const encoding = Promise.all(records.map((record) => this.#encode(topic, record)));
    encoding.catch(() => {}); // awaited below, unless an earlier send has failed
    return this.#sql.send(tx, async () => {
      const nowMs = Math.floor(this.#client.cluster.host.clock.wallMs());
      for (const rows of inStatements(await encoding)) await this.#rows.insert(tx, topicName(topic), rows, nowMs);
    });
  }

  async #encode(topic: AnyTopic, input: AnyRecord): Promise<NewRow> {
    const { cluster, topicCodecs, telemetry } = this.#client;
    const name = legalName(topicName(topic));
    let record = copyOfRecord(serializeRecord(topic, input, cluster.host.clock.wallMs(), topicCodecs.bindTopic(topic)));
    if (record.isDelayed && !cluster.traits.hasExtensions) throw needsExtensionsError("deliverAt");
    if (telemetry !== null) record = withHeaders(record, telemetry.activeHeaders(record.headers));
    if (record.pending !== null) record = await this.#runCodecSteps(name, record);
    const fields = [record.key, record.value, ...record.headers.flatMap(({ key, value }) => [key, value])];
    const bytes = fields.reduce((sum, field) => sum + Buffer.byteLength(field ?? ""), 0);
    if (bytes <= this.#maxRecordBytes) return { record, hasTimestamp: input.timestamp !== undefined };
    const why = `the limit is ${this.#maxRecordBytes}; raise the outbox's maxRecordBytes and the topic's max.message.bytes`;
    throw new ProduceError("MESSAGE_TOO_LARGE", name, null, "not-appended", `Cannot send a record of ${bytes} bytes to "${name}": ${why}`);
  }

  async #runCodecSteps(topic: string, record: SerializedRecord): Promise<SerializedRecord> {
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
      // By this code a consumer knows that its record is not at fault.
      throw signal.aborted ? Object.assign(new Error(messageOf(cause), { cause }), { code: "REGISTRY_TIMEOUT" }) : cause;
    } finally {
      cancel();
    }
  }
}

/** @throws OptionError */
export function legalName(topic: string): string {
  if (typeof topic === "string" && /^[\w.-]{1,249}$/.test(topic)) return topic;
  throw new OptionError("topic", `Cannot use topic ${JSON.stringify(topic)}: it must be 1 to 249 ASCII letters, digits, ".", "_" and "-"`);
}

function* inStatements(rows: readonly NewRow[]): Generator<readonly NewRow[]> {
  let [from, bytes] = [0, 0];
  for (const [at, { record }] of rows.entries()) {
    bytes += record.bytes;
    if (bytes < INSERT_BYTES && at + 1 - from < INSERT_ROWS && at + 1 < rows.length) continue;
    yield rows.slice(from, at + 1);
    [from, bytes] = [at + 1, 0];
  }
}
