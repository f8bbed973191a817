import { type pb, ProtocolError } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import { EARLIEST_TIMESTAMP, LATEST_TIMESTAMP, listOffsets } from "../../connection/list-offsets.ts";
import type { RestoreCheck } from "../../connection/restore-check.ts";
import type { RecordMetadata } from "../api.ts";

type Describe = (limits: CallLimits) => Promise<pb.TransactionDescription | undefined>;

/**
 * The records and offsets that the cluster has acknowledged in an open transaction. A commit does not name them, so a cluster that has lost
 * some would commit the rest.
 */
export class AcknowledgedParts implements RestoreCheck {
  /** Names a part that the cluster no longer has. */
  lost: string | null = null;
  readonly #cluster: Cluster;
  readonly #producer: pb.TransactionalProducer;
  readonly #describe: Describe;
  /** By topic and partition. A loss between the first and the last record would have left a gap in the sequences, which a leader rejects. */
  readonly #ends = new Map<string, Map<number, { first: RecordMetadata; last: RecordMetadata }>>();
  readonly #groups = new Set<string>();
  /** The metadata's `invalidationCount` at the last check. */
  #checkedAt: number;

  constructor(cluster: Cluster, producer: pb.TransactionalProducer, describe: Describe) {
    this.#cluster = cluster;
    this.#producer = producer;
    this.#describe = describe;
    this.#checkedAt = cluster.metadata.invalidationCount;
  }

  get isDue(): boolean {
    return this.lost === null && this.#checkedAt !== this.#cluster.metadata.invalidationCount;
  }

  addRecord(record: RecordMetadata): void {
    if (record.offset < 0) return;
    let partitions = this.#ends.get(record.topic);
    if (partitions === undefined) this.#ends.set(record.topic, (partitions = new Map()));
    const ends = partitions.get(record.partition);
    if (ends === undefined) partitions.set(record.partition, { first: record, last: record });
    else if (record.offset > ends.last.offset) ends.last = record;
    else if (record.offset < ends.first.offset) ends.first = record;
  }

  addGroup(group: string): void {
    this.#groups.add(group);
  }

  hasGroup(group: string): boolean {
    return this.#groups.has(group);
  }

  async check(limits: CallLimits): Promise<void> {
    const groups = [...this.#groups];
    const stored = await this.#describe(limits);
    // With another identity the transaction has ended, and the response to its commit says how.
    if (stored?.producerId === this.#producer.producerId && stored.producerEpoch === this.#producer.producerEpoch) {
      const group = groups.find((each) => !stored.groups.includes(each));
      const lost = group === undefined ? await this.#findLostRecord(limits) : `its offsets of group "${group}"`;
      this.lost ??= lost;
    }
    this.#checkedAt = this.#cluster.metadata.invalidationCount;
  }

  async #findLostRecord(limits: CallLimits): Promise<string | null> {
    const requests = [...this.#ends].flatMap(([name, partitions]) => {
      const topic = this.#cluster.metadata.topic(name);
      if (topic === undefined) return [];
      const records = new Set([...partitions.values()].flatMap(({ first, last }) => [first, last]));
      return Array.from(records, (record) => ({
        topic,
        partition: record.partition,
        timestamp: LATEST_TIMESTAMP,
        atOffset: record.offset,
        record,
      }));
    });
    for (const [{ topic, partition, record }, found] of await listOffsets(this.#cluster, requests, 0, limits)) {
      if (found instanceof ProtocolError && found.retriable && this.#cluster.metadata.topicError(record.topic) === null) throw found;
      // A topic may be deleted during a transaction, and so may its oldest records.
      if (found instanceof ProtocolError || (found.offset === record.offset && found.timestamp === record.timestamp)) continue;
      // An older broker ignores `atOffset`, and responds with the end of the log.
      if (found.offset > record.offset && found.timestamp === -1) continue;
      const [start] = (await listOffsets(this.#cluster, [{ topic, partition, timestamp: EARLIEST_TIMESTAMP }], 0, limits)).values();
      if (start instanceof ProtocolError) throw start;
      if (start === undefined || start.offset <= record.offset)
        return `its record at offset ${record.offset} of ${record.topic}-${partition}`;
    }
    return null;
  }
}
