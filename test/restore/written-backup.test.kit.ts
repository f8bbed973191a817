// A backup that is written object by object, for the cases that a running cluster produces only by chance.

import { memoryHost, type MemoryObjectStores } from "@ottla/host";
import { metadataVersions } from "@ottla/metadata";
import { crc32c, encodeBatchSync, pb, readBatchHeader, setBaseOffset, setLeaderEpoch, uuidFromBytes } from "@ottla/protocol";
import { logPrefix, newDataKey, writeClaim, writePoint } from "@ottla/remote";
import { SOURCE } from "./machines.test.kit.ts";

export const SOURCE_EPOCH = 7;
export const topicIdOf = (at: number): Uint8Array => new Uint8Array(16).fill(at + 1);
export type Fact = pb.MetadataRecord["record"];

export interface WrittenTopic {
  readonly name: string;
  /** The batches of its one partition, by extent. A number is an extent without batches that ends there. */
  readonly extents: readonly (readonly Uint8Array[] | number)[];
  readonly cut?: Partial<pb.PartitionCut>;
  readonly replicas?: readonly number[];
  readonly configs?: Readonly<Record<string, string>>;
  readonly tiered?: boolean;
}

/** @param producerId makes the batch transactional */
export function batch(offset: number, values: readonly string[], producerId?: number): Uint8Array {
  const { clock } = memoryHost();
  const records = values.map((value) => ({
    key: new TextEncoder().encode("k"),
    value: new TextEncoder().encode(value),
    timestamp: clock.wallMs(),
  }));
  const bytes = encodeBatchSync(
    records,
    producerId === undefined ? {} : { producerId, producerEpoch: 0, baseSequence: 0, isTransactional: true },
  );
  setBaseOffset(bytes, offset);
  setLeaderEpoch(bytes, SOURCE_EPOCH);
  return bytes;
}

export async function writeBackup(
  stores: MemoryObjectStores,
  topics: readonly WrittenTopic[],
  {
    facts = [],
    barrier = 5,
    timeMs = 5_000,
  }: { readonly facts?: readonly Fact[]; readonly barrier?: number; readonly timeMs?: number } = {},
): Promise<void> {
  const { random, codecs } = memoryHost({ seed: barrier });
  const { signal } = new AbortController();
  const store = stores.open(SOURCE);
  const all: Fact[] = [{ case: "feature", value: { name: "metadata.version", level: metadataVersions.max } }];
  for (const nodeId of new Set(topics.flatMap(({ replicas = [1] }) => replicas)))
    all.push({ case: "broker", value: { ...pb.BrokerRecord.decode(new Uint8Array(0)), nodeId } });
  const partitions: pb.PointPartition[] = [];
  for (const [at, { name, replicas = [1], configs = {}, tiered = false, ...topic }] of topics.entries()) {
    const topicId = topicIdOf(at);
    const put = (bytes: Uint8Array): pb.BlobRef => {
      const key = newDataKey(logPrefix(uuidFromBytes(topicId), 0), barrier, random);
      stores.bucket(SOURCE).put(key, bytes);
      return { key, position: 0, length: bytes.length, crc: crc32c(bytes) };
    };
    let endOffset = 0;
    const extents = topic.extents.map((content): pb.Extent => {
      const headers = typeof content === "number" ? [] : content.map((each) => readBatchHeader(each));
      const baseOffset = headers[0]?.baseOffset ?? endOffset;
      endOffset = typeof content === "number" ? content : (headers.at(-1)?.lastOffset ?? 0) + 1;
      const blob = typeof content === "number" ? undefined : put(Buffer.concat(content));
      const maxTimestamp = headers[0]?.maxTimestamp ?? 0;
      const times = { maxTimestamp, newestMs: maxTimestamp, uploadedMs: undefined };
      return {
        level: 0,
        blob,
        baseOffset,
        endOffset,
        sizeBytes: blob?.length ?? 0,
        ...times,
        lastEpoch: SOURCE_EPOCH,
        aborted: undefined,
        abortedFrom: undefined,
        open: [],
      };
    });
    const manifest = put(
      pb.Manifest.encode({ log: { extents, endOffset, open: [], tombstonesRemovedTo: 0, deletionsRemovedTo: 0 }, replacement: undefined }),
    );
    const upload = { version: 1, manifest, endOffset, stableOffset: endOffset, lastEpoch: SOURCE_EPOCH, sizeBytes: 0 };
    const cut = { topicId, partition: 0, leaderEpoch: SOURCE_EPOCH, startOffset: 0, endOffset, transactions: [], ...topic.cut };
    partitions.push({ cut, upload: extents.length === 0 ? undefined : upload, tiered });
    const partition = { ...pb.PartitionRecord.decode(new Uint8Array(0)), topicId, replicas: [...replicas], leaderEpoch: SOURCE_EPOCH };
    all.push({ case: "topic", value: { topicId, name } }, { case: "partition", value: partition });
    for (const [setting, value] of Object.entries(configs))
      all.push({ case: "config", value: { resourceType: 2, resource: uuidFromBytes(topicId), name: setting, value } });
  }
  await writeClaim(store, { clusterId: "source", storeId: "0".repeat(32) }, signal);
  const records = [...all, ...facts].map((record) => ({ record }));
  await writePoint(store, codecs, { clusterId: "source", storeId: "", barrier, timeMs, previous: 0, facts: records, partitions }, signal);
}
