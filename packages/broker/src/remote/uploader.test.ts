import { SeededRandom } from "@ottla/host";
import { encodeBatchSync, type pb } from "@ottla/protocol";
import { abortedWithin } from "@ottla/remote";
import { expect, test } from "vitest";
import { batchOf, recordOf } from "../partition/partition.test.kit.ts";
import { uploading } from "./uploader.test.kit.ts";

const keyed = (key: string, value: string | null) =>
  encodeBatchSync([{ key: Buffer.from(key), value: value === null ? null : Buffer.from(value), timestamp: Date.UTC(2026, 0) }]);

test.each([1, 2, 3, 4])(
  "the store has every record and aborted transaction, whenever uploads and deletions happen (seed %i)",
  { tags: "slow" },
  async (seed) => {
    const rig = await uploading(seed % 2 === 0 ? 1024 : 8192);
    const { host, partition, run } = rig;
    const random = new SeededRandom(seed);
    const producers = [1, 2, 3].map((producerId) => ({ producerId, sequence: 0, number: 1, firstOffset: -1 }));
    const written: { offset: number; key: null; value: string }[] = [];
    const aborted: pb.AbortedRange[] = [];
    for (let step = 0; step < 400; step++) {
      const producer = producers[random.below(4)];
      const offset = partition.highWatermark;
      if (producer !== undefined && producer.firstOffset >= 0 && random.below(3) === 0) {
        const { producerId, number, firstOffset } = producer;
        const committed = random.below(2) === 0;
        await run(partition.requireLeader().endTransaction({ producerId, producerEpoch: 0, number, committed }, 1_000, 0));
        if (!committed) aborted.push({ producerId, firstOffset, endOffset: offset });
        Object.assign(producer, { number: number + 1, firstOffset: -1 });
      } else {
        const value = `${step}-`;
        await rig.produce(batchOf(host, { value, ...(producer && { ...producer, isTransactional: true }) }), producer?.number);
        written.push({ offset, key: null, value: `${value}0` });
        if (producer)
          Object.assign(producer, {
            sequence: producer.sequence + 1,
            firstOffset: producer.firstOffset < 0 ? offset : producer.firstOffset,
          });
      }
      if (random.below(3) === 0) await rig.upload();
      if (step % 150 === 149) await run(partition.deleteRecords(partition.log.startOffset + 1 + random.below(60), 1_000));
    }
    await rig.upload();
    const { startOffset } = partition.log;
    expect(await rig.stored()).toEqual(written.filter(({ offset }) => offset >= startOffset));
    const { log } = await rig.manifest();
    expect(rig.state.remote?.upload?.stableOffset).toBe(partition.lastStableOffset);
    for (let from = startOffset; from < partition.lastStableOffset; from += 7)
      expect(await run(abortedWithin(rig.read, log.extents, from, from + 1))).toEqual(
        aborted.filter(({ firstOffset, endOffset }) => firstOffset <= from && endOffset >= from),
      );
    expect(log.extents.length).toBeLessThan(20);
  },
);

test("a partition with a record a minute needs one object a minute, and few extents", { tags: "slow" }, async () => {
  const rig = await uploading(8 << 20, { "segment.bytes": "1000000" });
  const { shared } = rig.host.objectStores;
  const before = { ...shared.requests };
  for (let minute = 0; minute < 600; minute++) {
    await rig.produce(batchOf(rig.host));
    await rig.upload();
  }
  expect(shared.requests).toMatchObject({ put: before.put + 600, get: 0 });
  expect((await rig.manifest()).log.extents.length).toBeLessThanOrEqual(20);
  expect(await rig.stored()).toHaveLength(600);
});

test("no upload is committed if the response to one of its writes is lost", async () => {
  const rig = await uploading(1024);
  for (let count = 0; count < 100; count++) await rig.produce(batchOf(rig.host));
  rig.host.objectStores.shared.fault = ({ kind, key }) => (kind === "put" && key.startsWith("logs/") ? "lose-answer" : null);
  await expect(rig.round(true)).rejects.toMatchObject({ name: "ObjectStoreError" });
  expect(rig.state.remote).toBeUndefined();
});

test("a compacted log is uploaded again once the store has twice its size", { tags: "slow" }, async () => {
  const rig = await uploading(1024, { "cleanup.policy": "compact", "message.timestamp.type": "LogAppendTime" });
  for (let count = 0; count < 1000; count++) await rig.produce(keyed(`k${count % 250}`, `v${count}`));
  await rig.upload();
  expect(await rig.stored()).toHaveLength(1000);
  await rig.compact();
  await rig.upload();
  const stored = await rig.stored();
  expect(stored.length).toBeLessThan(270);
  expect(new Map(stored.map(({ key, value }) => [key, value]))).toEqual(
    new Map(Array.from({ length: 250 }, (_, key) => [`k${key}`, `v${750 + key}`])),
  );
});

test("a quiet compacted log is uploaded again, so that it refers to few shared objects", { tags: "slow" }, async () => {
  const rig = await uploading(8 << 20, { "cleanup.policy": "compact", "message.timestamp.type": "LogAppendTime" });
  for (let count = 1; count <= 300; count++) {
    await rig.produce(keyed(`k${count % 5}`, `v${count}`));
    await rig.upload();
    if (count % 10 === 0) await rig.compact();
  }
  expect(new Set((await rig.manifest()).log.extents.map(({ blob }) => blob?.key)).size).toBeLessThanOrEqual(20);
  expect((await rig.stored()).slice(-5).map(({ value }) => value)).toEqual(["v296", "v297", "v298", "v299", "v300"]);
});

test("a key that was deleted while the backup was off does not come back", async () => {
  const rig = await uploading(1 << 20, {
    "cleanup.policy": "compact",
    "delete.retention.ms": "1",
    "message.timestamp.type": "LogAppendTime",
  });
  await rig.produce(keyed("gone", "v"));
  await rig.upload();
  await rig.produce(keyed("gone", null));
  for (let round = 0; round < 2; round++) {
    for (let count = 0; count < 50; count++) await rig.produce(keyed("other", "v"));
    await rig.compact();
    await rig.host.clock.advance(10);
  }
  await rig.upload();
  expect(new Set((await rig.stored()).map(({ key }) => key))).toEqual(new Set(["other"]));
});

test.each([
  { name: "above", keptOffsets: 70 },
  { name: "at", keptOffsets: 41 },
])("a tiered log that is truncated $name its local start offset keeps its earlier records", async ({ keptOffsets }) => {
  const rig = await uploading(1024);
  const { partition, run, host } = rig;
  rig.state.tiered = true;
  for (let count = 0; count < 100; count++) await rig.produce(batchOf(host, { value: "old" }));
  await rig.upload();
  await run(partition.log.deleteRecordsTo(41));
  partition.resign();
  await run(partition.log.truncateTo(keptOffsets));
  partition.lead(recordOf({ leaderEpoch: 4 }));
  for (let count = keptOffsets; count < 120; count++) await rig.produce(batchOf(host, { value: "new" }));
  await rig.upload();
  expect(await rig.stored()).toEqual(
    Array.from({ length: 120 }, (_, offset) => ({ offset, key: null, value: offset < keptOffsets ? "old0" : "new0" })),
  );
});

test("a cut of a tiered partition fails if its records were deleted before their upload", async () => {
  const rig = await uploading(1024);
  rig.state.tiered = true;
  await rig.produce(batchOf(rig.host));
  await rig.upload();
  await rig.produce(batchOf(rig.host));
  const cut = rig.goal(true);
  rig.state.remote = { ...rig.state.remote!, startOffset: 2 };
  await rig.run(rig.partition.log.deleteRecordsTo(2));
  expect(await rig.round(true, cut)).toMatchObject([{ error: { message: "its records were deleted before they were uploaded" } }]);
});
