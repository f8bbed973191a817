// The relay records its progress twice: as a receipt in the outbox's own topic, and in the database's relay table. A new relay compares the
// two to find out whether the last batch was sent but not yet deleted (ADR 0028).
import type { Ottla, OutgoingRecord, Producer } from "@ottla/client";
import { murmur2 } from "@ottla/protocol";
import { asBuffer, hashOf, stallDeadline } from "@ottla/runtime";
import { AFTER_A_WIPE, SqlError } from "../errors.ts";
import { textOf, textOrNull } from "../sql/columns.ts";
import type { Executor } from "../sql/executor.ts";
import type { OutboxRow } from "./rows.ts";

const RECEIPT_KEY = "sent";
const TAIL_GROWTH = 16;

export interface Progress {
  /** How many batches were sent. */
  readonly batch: number;
  /**
   * A hash over the rows of all those batches. Unlike the count, it shows when a restored database has sent as many batches, but with other
   * rows.
   */
  readonly digest: string;
}

/**
 * The record that proves that a batch was sent, with the ids of the batch's rows. It is written to the outbox's own topic, in the same
 * Kafka transaction as the batch.
 */
export interface Receipt extends Progress {
  readonly ids: readonly string[];
}

export interface RelayRow extends Progress {
  /** The name of the outbox's topic, which is also its group id and its transactional id. */
  readonly name: string;
  /** The random id of the active relay, which each relay writes when it takes over. Only that relay may delete or park rows. */
  readonly claim: string | null;
}

export function receiptOf(before: Progress, rows: readonly OutboxRow[]): Receipt {
  const lines = rows.map(
    ({ id, createdMs, topic, key, value }) => `${id} ${createdMs} ${topic} ${key && murmur2(key)} ${value && murmur2(value)}`,
  );
  const digest = asBuffer(hashOf("sha256", Buffer.from([before.digest, ...lines].join("\n")))).toString("hex", 0, 16);
  return { batch: before.batch + 1, digest, ids: rows.map(({ id }) => String(id)) };
}

export function receiptRecord(receipt: Receipt): OutgoingRecord {
  return { partition: 0, key: RECEIPT_KEY, value: JSON.stringify(receipt) };
}

export async function readRelayRow<Tx>(sql: Executor<Tx>, tx: Tx): Promise<RelayRow | undefined> {
  const [row] = await sql.query(
    tx,
    () => `select name, ${sql.syntax.toText("batch")} as number, digest, claim from ${sql.names.relay} where id = 1`,
  );
  return (
    row && {
      name: `ottla-outbox-${textOf(row["name"])}`,
      batch: Number(row["number"]),
      digest: textOf(row["digest"]),
      claim: textOrNull(row["claim"]),
    }
  );
}

/**
 * Fences all earlier relays, and reads the last receipt. The topic's last stable offset may still be below a receipt that is already
 * committed. So this function writes a record of its own, and reads up to that record.
 * @returns the receipt, and the offset of the record that this function has written
 */
export async function fence(
  ottla: Ottla,
  producer: Producer,
  topic: string,
  signal: AbortSignal,
): Promise<{ receipt: Receipt; offset: number }> {
  const { offset } = await producer.transaction((tx) => tx.send(topic, { partition: 0, key: "started", value: "" }), { signal });
  // A broker that recognizes a retry as a duplicate may not report its offset. The error makes the relay start over, with a new record.
  if (offset < 0) throw new Error(`the broker has not reported the offset of a record in topic "${topic}"`);
  for (let tail = TAIL_GROWTH; ; tail *= TAIL_GROWTH) {
    const text = await lastReceiptWithin(ottla, { topic, from: Math.max(0, offset - tail), until: offset }, signal);
    if (text !== null) return { receipt: parseReceipt(topic, text), offset };
    if (tail >= offset) return { receipt: { batch: 0, digest: "", ids: [] }, offset };
  }
}

async function lastReceiptWithin(
  ottla: Ottla,
  { topic, from, until }: { topic: string; from: number; until: number },
  parent: AbortSignal,
): Promise<string | null> {
  const { host, requestTimeoutMs } = ottla.context.cluster;
  const { signal, cancel, onProgress } = stallDeadline(host.clock, requestTimeoutMs, `Reading "${topic}"`, parent);
  try {
    await using consumer = ottla.consumer({ assign: [{ topic, partition: 0, offset: from }], offsetReset: "earliest", signal });
    let last: string | null = null;
    for await (const { offset, key, value } of consumer) {
      if (offset >= until) return last;
      onProgress();
      if (String(key) === RECEIPT_KEY) last = String(value);
    }
    throw signal.reason ?? new Error("the client is closing");
  } finally {
    cancel();
  }
}

export async function hasReceipt(ottla: Ottla, topic: string, limits: { signal?: AbortSignal }): Promise<boolean> {
  // It reads uncommitted records too, so that an open transaction cannot hide a receipt.
  await using consumer = ottla.consumer({
    assign: [{ topic, offset: "beginning" }],
    until: "end",
    expectsOpenTransactions: true,
    isolation: "read_uncommitted",
    ...limits,
  });
  for await (const { key } of consumer) if (String(key) === RECEIPT_KEY) return true;
  limits.signal?.throwIfAborted();
  ottla.context.cluster.closing.throwIfAborted();
  return false;
}

function parseReceipt(topic: string, text: string): Receipt {
  if (text.length < 100_000 && /^\{"batch":\d+,"digest":"\w+","ids":\["\d+"(,"\d+")*\]\}$/.test(text)) return JSON.parse(text);
  throw new SqlError(
    "INVALID_STATE",
    `The last record with the key "${RECEIPT_KEY}" in topic "${topic}" is not from a relay of this version`,
  );
}

export function disagreement(table: string, stored: RelayRow, receipt: Receipt): SqlError {
  const facts = `The outbox has stopped: ${table} is at batch ${stored.batch}, and topic "${stored.name}" at ${stored.batch === receipt.batch ? "another " : ""}batch ${receipt.batch}`;
  const fix = `To accept that and send the waiting rows, run: update ${table} set batch = ${receipt.batch}, digest = '${receipt.digest}'`;
  if (receipt.batch < stored.batch) {
    const why = "The cluster is another one or was restored from a backup, so it lacks records that were sent; or that topic was deleted";
    return new SqlError("CLUSTER_BEHIND", `${facts}. ${why}. ${receipt.batch === 0 ? `${AFTER_A_WIPE}. ` : ""}${fix}`);
  }
  const why =
    "The database was restored from a backup or has failed over to a lagging replica, or a relay has run on a copy of it, so waiting rows may have been sent already";
  return new SqlError("DATABASE_BEHIND", `${facts}. ${why}. If this is the copy, empty that table and the outbox. ${fix}`);
}
