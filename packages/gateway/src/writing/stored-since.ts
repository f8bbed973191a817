import { createHash } from "node:crypto";
import type { OutgoingRecord } from "@ottla/client";
import { DELIVER_AT, type RecordView } from "@ottla/protocol";
import { InputError } from "@ottla/records";
import type { ConnectedClient } from "../callers.ts";
import { holdBatches } from "../reading/read-budget.ts";
import { PREFETCH_BYTES } from "../reading/reading.ts";

const MAX_RECORDS = 1_000_000;
/** About how much memory the fingerprint of a record takes. */
const FINGERPRINT_BYTES = 200;

type Content = string | Uint8Array | null | undefined;
type Headers = readonly (readonly [string, Content])[];

interface Since {
  /** By partition; a partition that was added later is read from its beginning. */
  readonly offsets: readonly number[];
  /** By partition, the offset at which reading stops. */
  readonly ends: readonly number[];
  /** The producer ids with which the import has written. */
  readonly producerIds: readonly number[];
}

/**
 * The records that a topic has gained since the checkpoint of an import. After a crash, or a write without a response, only the topic can
 * tell which records of the file it has.
 */
export class StoredSince {
  /** The records with a producer id of the import. */
  readonly own = new RecordCounts();
  readonly others = new RecordCounts();
  /** Whether some offsets have no record to compare. */
  hasGaps = false;

  /** @throws InputError, ProtocolError */
  static async read(
    client: ConnectedClient,
    topic: string,
    { offsets, ends, producerIds }: Since,
    signal: AbortSignal,
  ): Promise<StoredSince> {
    const stored = new StoredSince();
    const assign = ends.flatMap((end, partition) => {
      const offset = offsets[partition] ?? 0;
      return offset < end ? { topic, partition, offset } : [];
    });
    if (assign.length === 0) return stored;
    client.requirePermission("read", topic);
    await using consumer = client.ottla.consumer({
      assign,
      until: "end",
      offsetReset: "earliest",
      // The open transaction of another producer must not hide the records after it.
      isolation: "read_uncommitted",
      includesSentBack: true,
      expectsDeletedRecords: true,
      prefetchBytes: PREFETCH_BYTES,
      signal,
    });
    for await (const { partition, records: batches } of consumer.unread().batches())
      for (const batch of batches) {
        using _ = holdBatches(client.owner, batch.sizeBytes);
        const counts = producerIds.includes(batch.producerId) ? stored.own : stored.others;
        for (let record = batch.nextView(); record !== null && record.offset < (ends[partition] ?? 0); record = batch.nextView()) {
          counts.add(record);
          if (stored.#size > MAX_RECORDS)
            throw new InputError(
              `The topic has gained more than ${MAX_RECORDS} records since the import was interrupted, which are too many to compare with the file`,
            );
          client.bodyMemory.reserve(stored.#size * FINGERPRINT_BYTES);
        }
      }
    signal.throwIfAborted();
    stored.hasGaps = stored.#size < assign.reduce((sum, { partition, offset }) => sum + (ends[partition] ?? 0) - offset, 0);
    return stored;
  }

  get #size(): number {
    return this.own.size + this.others.size;
  }
}

/** Stored records, which are compared with those of a file by key, value and headers, and by partition if the file names it. */
class RecordCounts {
  /** How many records have each fingerprint: in the whole topic, and with a partition appended in that partition. */
  readonly #counts = new Map<string, number>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  add({ key, value, headers, partition }: RecordView): void {
    const pairs = Array.from(headers, (header) => [header.key, header.value] as const);
    this.#count(fingerprintOf(key, value, pairs), partition, 1);
  }

  /** Whether this record is among them. Each stored record stands for only one record of the file, which may have equal ones. */
  take({ key, value, headers = [], partition }: OutgoingRecord): boolean {
    if (this.#size === 0) return false;
    const fingerprint = fingerprintOf(key, value, headers as Headers);
    if (namesOf(fingerprint, partition).some((name) => (this.#counts.get(name) ?? 0) === 0)) return false;
    this.#count(fingerprint, partition, -1);
    return true;
  }

  #count(fingerprint: string, partition: number | undefined, change: 1 | -1): void {
    for (const name of namesOf(fingerprint, partition)) this.#counts.set(name, (this.#counts.get(name) ?? 0) + change);
    this.#size += change;
  }
}

function namesOf(fingerprint: string, partition: number | undefined): string[] {
  return partition === undefined ? [fingerprint] : [fingerprint, `${fingerprint}${partition}`];
}

function fingerprintOf(key: Content, value: Content, headers: Headers): string {
  const hash = createHash("sha256");
  // The producer adds this header to a record that has `deliverAt`.
  for (const part of [key, value, ...headers.filter(([name]) => name !== DELIVER_AT).flat()])
    hash.update(part === null || part === undefined ? "-" : `${Buffer.byteLength(part)}:`).update(part ?? "");
  return hash.digest().toString("latin1", 0, 12);
}
