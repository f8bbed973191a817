// A small model of the leaders and controllers, which writes backups for tests and remembers what each restore point must contain.

import { memoryCodecs, MemoryObjectStores, SeededRandom } from "@ottla/host";
import {
  crc32c,
  decodeBatchSync,
  encodeBatchSync,
  encodeEndMarker,
  pb,
  setBaseOffset,
  setLeaderEpoch,
  uuidFromBytes,
} from "@ottla/protocol";
import { blobReader } from "./blobs.ts";
import { collect, findFloor, removePointsBefore } from "./collect.ts";
import { committedBatches } from "./committed-batches.ts";
import { logPrefix, newDataKey, PACKS, type PointName } from "./keys.ts";
import { outcomesAt } from "./outcomes.ts";
import { topicsOf } from "./point-topics.ts";
import { cutOf, listPoints, readPoint, writePoint } from "./points.ts";

const EXTENTS_PER_PAGE = 3;
export const signal: AbortSignal = new AbortController().signal;

/** A topic with one partition. */
export class ModelTopic {
  readonly id: Uint8Array;
  start = 0;
  end = 0;
  chain: pb.ExtentChain = { extents: [], endOffset: 0, open: [], tombstonesRemovedTo: 0, deletionsRemovedTo: 0 };
  replacement: pb.ExtentChain | undefined;
  upload: pb.RemoteUpload | undefined;
  /** The offsets of the records that a consumer with read_committed gets. */
  committed: number[] = [];
  /** The offsets of each producer's open transaction. */
  readonly open = new Map<number, number[]>();
  unsent: Uint8Array[] = [];
  aborted: pb.AbortedRange[] = [];

  constructor(id: Uint8Array) {
    this.id = id;
  }

  /** Appends two records, in a transaction if a producer is given. */
  append(producerId?: number): void {
    const offsets = [this.end, this.end + 1];
    const records = offsets.map((offset) => ({ key: null, value: String(offset), timestamp: 1 }));
    this.#add(
      encodeBatchSync(records, producerId === undefined ? {} : { producerId, producerEpoch: 0, baseSequence: 0, isTransactional: true }),
      2,
    );
    if (producerId === undefined) this.committed.push(...offsets);
    else this.open.set(producerId, [...(this.open.get(producerId) ?? []), ...offsets]);
  }

  endTransaction(producerId: number, committed: boolean): void {
    const offsets = this.open.get(producerId) ?? [];
    this.open.delete(producerId);
    if (committed) this.committed.push(...offsets);
    else if (offsets[0] !== undefined) this.aborted.push({ producerId, firstOffset: offsets[0], endOffset: this.end });
    this.#add(encodeEndMarker({ committed, number: 1 }, { producerId, producerEpoch: 0, timestamp: 1 }), 1);
  }

  #add(batch: Uint8Array, count: number): void {
    setBaseOffset(batch, this.end);
    setLeaderEpoch(batch, 0);
    this.unsent.push(batch);
    this.end += count;
  }
}

export class ModelBackup {
  readonly stores: MemoryObjectStores = new MemoryObjectStores();
  readonly store = this.stores.open("memory://backup");
  readonly bucket = this.stores.bucket("memory://backup");
  readonly source = { store: this.store, codecs: memoryCodecs, storeId: "own" };
  readonly random: SeededRandom;
  readonly topics = new Map<string, ModelTopic>();
  /** For each point's barrier, the committed offsets of each topic. */
  readonly expected = new Map<number, Record<string, number[]>>();
  barrier = 0;
  committedPoint = 0;
  #pack: { key: string; parts: Uint8Array[]; length: number } | null = null;

  constructor(seed = 1) {
    this.random = new SeededRandom(seed);
  }

  create(name: string): ModelTopic {
    const topic = new ModelTopic(this.random.uuid());
    this.topics.set(name, topic);
    return topic;
  }

  /** Changes a topic as clients, retention and compaction would. */
  changeAtRandom(): void {
    const { random } = this;
    const name = `topic-${random.below(4)}`;
    const topic = this.topics.get(name) ?? this.create(name);
    const dice = random.below(100);
    if (dice < 2) this.topics.delete(name);
    else if (dice < 8) topic.start += random.below(Math.floor((topic.end - topic.start) / 2) + 1);
    else if (dice < 12) topic.start = random.below(4) === 0 ? topic.end : topic.start;
    else if (dice < 35) topic.endTransaction(random.below(3), random.below(2) === 0);
    else topic.append(dice < 70 ? random.below(3) : undefined);
  }

  /** Uploads all new batches, each topic's to an object of its own or to a pack.
   * @param edit changes each new extent before it is listed */
  upload(edit: (extent: pb.Extent) => pb.Extent = (extent) => extent): void {
    for (const topic of this.topics.values()) {
      if (topic.unsent.length === 0) continue;
      const { chain, aborted } = topic;
      const bytes = Buffer.concat(topic.unsent);
      const extent = edit({
        ...pb.Extent.decode(new Uint8Array(0)),
        blob: this.random.below(2) === 0 ? this.#packed(bytes) : this.own(topic, bytes),
        baseOffset: chain.endOffset,
        endOffset: topic.end,
        sizeBytes: bytes.length,
        maxTimestamp: 1,
        open: chain.open,
        ...(aborted.length > 0 && {
          abortedFrom: Math.min(...aborted.map(({ firstOffset }) => firstOffset)),
          aborted: this.#packed(pb.AbortedTransactions.encode({ transactions: aborted })),
        }),
      });
      const extents = this.#folded([...chain.extents.filter(({ endOffset }) => endOffset > topic.start), extent]);
      const open = Array.from(topic.open, ([producerId, [firstOffset = 0]]) => ({ producerId, firstOffset }));
      Object.assign(topic, { unsent: [], aborted: [], chain: { ...chain, extents, endOffset: topic.end, open } });
      const manifest = this.#packed(pb.Manifest.encode({ log: topic.chain, replacement: topic.replacement }));
      topic.upload = { version: 1, manifest, endOffset: topic.end, stableOffset: 0, lastEpoch: 0, sizeBytes: 0 };
    }
    if (this.#pack !== null) this.bucket.put(this.#pack.key, Buffer.concat(this.#pack.parts));
    this.#pack = null;
  }

  /** Stores an object below the prefix of a topic. */
  own(topic: ModelTopic, bytes: Uint8Array): pb.BlobRef {
    const key = newDataKey(logPrefix(uuidFromBytes(topic.id), 0), this.barrier, this.random);
    this.bucket.put(key, bytes);
    return { key, position: 0, length: bytes.length, crc: crc32c(bytes) };
  }

  /** Collects so that the points from `barrier` on are kept.
   * @returns what was deleted, or null if the objects were left alone */
  async keepFrom(barrier: number, committedPoint = this.committedPoint) {
    const expiry = { committedPoint, nowMs: 1_000_000, storeNowMs: undefined, retentionMs: 1_000_000 - barrier * 1000 };
    const floor = await findFloor(this.source, await listPoints(this.store, signal), expiry, signal);
    if (floor === undefined) return null;
    const points = await removePointsBefore(this.store, floor.barrier, signal);
    const objects = await collect(this.source, floor.barrier, signal);
    return objects && { points, objects };
  }

  /**
   * Writes the next restore point. The point of barrier n gets the timestamp n * 1000 ms. In the point, the controllers have committed the
   * open transactions of producer 0.
   */
  async point({ isCommitted = true, edit = (point: pb.RestorePoint) => point } = {}): Promise<PointName> {
    const barrier = ++this.barrier;
    this.upload();
    const topics = [...this.topics];
    const owed = topics.map(([, { id }]) => ({ topicId: id, partitions: [0] }));
    const point = edit({
      clusterId: "model",
      storeId: this.source.storeId,
      barrier,
      timeMs: barrier * 1000,
      previous: this.committedPoint,
      facts: [
        ...topics.flatMap(([name, { id: topicId }]): pb.MetadataRecord[] => [
          { record: { case: "topic", value: { topicId, name } } },
          { record: { case: "partition", value: { ...pb.PartitionRecord.decode(new Uint8Array(0)), topicId, replicas: [1] } } },
        ]),
        {
          record: {
            case: "markers",
            value: {
              producerId: 0,
              producerEpoch: 0,
              number: 1,
              fencedNumber: undefined,
              committed: true,
              transactionalId: "t",
              partitions: owed,
            },
          },
        },
      ],
      partitions: topics.map(([, { id, start, end, open, upload }]) => {
        const transactions = Array.from(open.keys(), (producerId) => ({ producerId, producerEpoch: 0, lastEnded: 0 }));
        return {
          cut: { topicId: id, partition: 0, leaderEpoch: 0, startOffset: start, endOffset: end, transactions },
          upload,
          tiered: false,
        };
      }),
    });
    await writePoint(this.store, memoryCodecs, point, signal);
    if (isCommitted) this.committedPoint = barrier;
    const offsetsOf = ({ committed, open, start }: ModelTopic): number[] =>
      [...committed, ...(open.get(0) ?? [])].filter((offset) => offset >= start).toSorted((one, other) => one - other);
    this.expected.set(barrier, Object.fromEntries(topics.map(([name, topic]) => [name, offsetsOf(topic)])));
    return { barrier, timeMs: point.timeMs };
  }

  /** The committed offsets of each topic, as the store has them. */
  async read(name: PointName): Promise<Record<string, number[]>> {
    const point = await readPoint(this.store, memoryCodecs, name, signal);
    const found: Record<string, number[]> = {};
    for (const topic of topicsOf(point)) {
      const offsets: number[] = (found[topic.name] = []);
      for (const stored of topic.partitions.flatMap((each) => each.stored ?? [])) {
        const { startOffset } = cutOf(stored);
        for await (const batches of committedBatches(blobReader(this.store, signal), stored, outcomesAt(point), startOffset))
          for (const { bytes } of batches) for (const { offset } of decodeBatchSync(bytes)) if (offset >= startOffset) offsets.push(offset);
      }
    }
    return found;
  }

  #packed(bytes: Uint8Array): pb.BlobRef {
    const pack = (this.#pack ??= { key: newDataKey(PACKS, this.barrier, this.random), parts: [], length: 0 });
    pack.parts.push(bytes);
    pack.length += bytes.length;
    return { key: pack.key, position: pack.length - bytes.length, length: bytes.length, crc: crc32c(bytes) };
  }

  #folded(extents: pb.Extent[]): pb.Extent[] {
    const tail = extents.slice(-EXTENTS_PER_PAGE);
    const [first, last] = [tail[0], tail[EXTENTS_PER_PAGE - 1]];
    if (first === undefined || last === undefined || first.level !== last.level) return extents;
    const abortedFrom = Math.min(...tail.map((each) => each.abortedFrom ?? Infinity));
    const page: pb.Extent = {
      ...pb.Extent.decode(new Uint8Array(0)),
      level: first.level + 1,
      blob: this.#packed(pb.ExtentPage.encode({ extents: tail })),
      baseOffset: first.baseOffset,
      endOffset: last.endOffset,
      sizeBytes: tail.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
      maxTimestamp: 1,
      ...(abortedFrom < Infinity && { abortedFrom }),
    };
    return this.#folded([...extents.slice(0, -EXTENTS_PER_PAGE), page]);
  }
}
