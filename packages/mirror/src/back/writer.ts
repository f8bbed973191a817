import type { Producer, Transaction } from "@ottla/client";
import type { BatchHeader, DecodedRecord } from "@ottla/protocol";
import { AdaptiveWindow, getOrCreate } from "@ottla/runtime";
import type { OnRecords } from "../records/compare.ts";
import type { Route } from "../route.ts";
import type { Checkpoint, OffsetMap, Run } from "./offset-map.ts";
import { COPY_WHOLE, type PartitionBack } from "./partition.ts";

const TRANSACTION_BYTES = 16 << 20;
/**
 * The coordinator aborts a transaction after 60 seconds. So on a slow link, a transaction gets only as many bytes as can be sent within
 * TRANSACTION_SEND_MS.
 */
const TRANSACTION_SEND_MS = 45_000;
/** With this many records, an entry of the offset map stays below Kafka's limit of 1 MB, even if each record needs a run of its own. */
const TRANSACTION_RECORDS = 20_000;
const TRANSACTION_PARTITIONS = 200;
const HEADER_OVERHEAD_BYTES = 64;

export interface BackOptions {
  readonly route: Route;
  readonly producer: Producer;
  readonly map: OffsetMap;
  readonly onNotice: (text: string) => void;
  readonly onRecords: OnRecords;
}

interface Chunk {
  readonly records: DecodedRecord[];
  /** The source's compression is kept, because an uncompressed record might exceed the target's size limit. */
  compression: BatchHeader["codec"];
  sourceOffset: number;
  sourceEpoch: number;
  syncedMs: number;
}

/** Gathers records of several partitions, and writes them in one transaction with their entries of the offset map. */
export class BackWriter {
  readonly #options: BackOptions;
  readonly #chunks = new Map<PartitionBack, Chunk>();
  /** Measures how fast the transactions are sent, for `isFull`. The window's own limit on the bytes in flight is not used. */
  readonly #window = new AdaptiveWindow({ maxBytes: TRANSACTION_BYTES });
  #size = { records: 0, bytes: 0 };

  constructor(options: BackOptions) {
    this.#options = options;
  }

  get isFull(): boolean {
    if (this.#window.transferMs(this.#size.bytes) >= TRANSACTION_SEND_MS) return true;
    return (
      this.#size.bytes >= TRANSACTION_BYTES || this.#size.records >= TRANSACTION_RECORDS || this.#chunks.size >= TRANSACTION_PARTITIONS
    );
  }

  add(back: PartitionBack, record: DecodedRecord, { codec, leaderEpoch }: BatchHeader): void {
    const chunk = this.#chunkOf(back);
    chunk.records.push(record);
    chunk.sourceOffset = record.offset + 1;
    chunk.sourceEpoch = leaderEpoch;
    if (codec !== "none") chunk.compression = codec;
    this.#size.records++;
    this.#size.bytes += sizeOf(record);
  }

  /** Notes that all records of the partition below `reached.sourceOffset` have been added. The next flush saves that as the checkpoint. */
  complete(back: PartitionBack, reached: Omit<Checkpoint, "targetOffset">): void {
    Object.assign(this.#chunkOf(back), reached);
  }

  async flush(): Promise<void> {
    const { producer, onRecords, route } = this.#options;
    if (this.#chunks.size === 0) return;
    route.source.limits.signal.throwIfAborted();
    const { clock } = route.target;
    const transfer = this.#window.begin(this.#size.bytes, clock.monotonicMs());
    const written = await producer.transaction((transaction) =>
      Promise.all(
        Array.from(this.#chunks, async ([back, chunk]) => ({ back, chunk, checkpoint: await this.#send(transaction, back, chunk) })),
      ),
    );
    this.#window.complete(transfer, clock.monotonicMs());
    for (const { back, chunk, checkpoint } of written) {
      back.moveTo(checkpoint);
      back.copiedRecords += chunk.records.length;
    }
    onRecords(this.#size.records, this.#size.bytes);
    this.#chunks.clear();
    this.#size = { records: 0, bytes: 0 };
  }

  #chunkOf(back: PartitionBack): Chunk {
    return getOrCreate(this.#chunks, back, () => ({ ...back.checkpoint, records: [], compression: "none" }));
  }

  async #send(
    transaction: Transaction,
    back: PartitionBack,
    { records, compression, sourceOffset, sourceEpoch, syncedMs }: Chunk,
  ): Promise<Checkpoint> {
    const { map, route } = this.#options;
    const { topic, partition } = back;
    const outgoing = records.map(({ key, value, headers, timestamp }) => ({ partition, key, value, headers, timestamp }));
    const stored = await transaction.sendAll(topic.name, outgoing, {
      overrides: { compression, ackTimeoutMs: route.target.cluster.requestTimeoutMs },
    });
    const first = stored[0]?.offset ?? back.checkpoint.targetOffset;
    await back.requireNoOthersBefore(route.target, first);
    if (stored.some(({ offset }, at) => offset !== first + at)) throw back.error(`another producer writes to the target; ${COPY_WHOLE}`);
    const checkpoint = { sourceOffset, sourceEpoch, targetOffset: first + records.length, syncedMs };
    await map.add(transaction, back.key, { ...checkpoint, runs: runsOf(records, first) });
    return checkpoint;
  }
}

function runsOf(records: readonly DecodedRecord[], firstTargetOffset: number): Run[] {
  const runs: Run[] = [];
  for (const [at, { offset }] of records.entries()) {
    const last = runs.at(-1);
    if (last !== undefined && last[0] + last[2] === offset) last[2]++;
    else runs.push([offset, firstTargetOffset + at, 1]);
  }
  return runs;
}

function sizeOf({ key, value, headers }: DecodedRecord): number {
  return headers.reduce(
    (sum, header) => sum + HEADER_OVERHEAD_BYTES + header.key.length + (header.value?.length ?? 0),
    (key?.length ?? 0) + (value?.length ?? 0),
  );
}
