import type { pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { ModelBackup, signal } from "./backup.test.kit.ts";
import { pointKey } from "./keys.ts";
import { listPoints } from "./points.ts";
import { type Verification, verify } from "./verify.ts";

async function verifyAll(model: ModelBackup): Promise<Verification> {
  return await verify({ ...model.source, points: await listPoints(model.store, signal) }, signal);
}

/** Thirty points, each with two more records in an object of their own. */
async function thirtyPoints(): Promise<{ model: ModelBackup; keys: string[] }> {
  const model = new ModelBackup();
  const topic = model.create("orders");
  const keys: string[] = [];
  for (let count = 0; count < 30; count++) {
    topic.append();
    const blob = model.own(topic, Buffer.concat(topic.unsent));
    keys.push(blob.key);
    model.upload((extent) => ({ ...extent, blob }));
    if (count === 20) topic.start = 11;
    await model.point();
  }
  return { model, keys };
}

test("batches that many points share are read once", async () => {
  const { model, keys } = await thirtyPoints();
  const bytes = keys.reduce((sum, key) => sum + (model.bucket.get(key)?.length ?? 0), 0);
  expect(await verifyAll(model)).toMatchObject({ points: 30, damagedPoints: 0, newestIntactMs: 30_000, bytes, problems: [] });
});

test("a damaged and a missing object are each named once, with their offsets and the points that need them", async () => {
  const { model, keys } = await thirtyPoints();
  const [damaged = "", missing = ""] = [keys[3], keys[25]];
  model.bucket.damage(damaged);
  model.bucket.delete(missing);
  const where = { topic: "orders", partition: 0 };
  expect(await verifyAll(model)).toMatchObject({
    damagedPoints: 22,
    newestIntactMs: 25_000,
    problems: [
      {
        ...where,
        object: damaged,
        offsets: { first: 6, last: 7 },
        reason: expect.stringContaining("checksum"),
        points: { count: 17, firstMs: 4000, lastMs: 20_000 },
      },
      { ...where, object: missing, offsets: { first: 50, last: 51 }, reason: "the object is missing", points: { count: 5 } },
    ],
  });
});

test.each<[string, (extent: pb.Extent) => Partial<pb.Extent>]>([
  ["no extent has these offsets", () => ({ baseOffset: 1 })],
  ["is outside of its extent", () => ({ endOffset: 2 })],
  ["its size is", () => ({ sizeBytes: 1 })],
  ["has the timestamp 1", () => ({ maxTimestamp: 0 })],
  ["has leader epoch 0", () => ({ lastEpoch: 4 })],
  ["is not listed as aborted", () => ({ aborted: undefined })],
  ["its first aborted offset is 0", () => ({ abortedFrom: 1 })],
])("an extent that was written wrongly is found: %s", async (reason, change) => {
  const model = new ModelBackup();
  const topic = model.create("orders");
  topic.append(1);
  topic.endTransaction(1, false);
  model.upload((extent) => ({ ...extent, ...change(extent) }));
  await model.point();
  expect((await verifyAll(model)).problems.map((each) => each.reason)).toContainEqual(expect.stringContaining(reason));
});

test("a batch that was damaged before its upload is found", async () => {
  const model = new ModelBackup();
  const topic = model.create("orders");
  topic.append();
  topic.unsent[0]?.fill(7, -1);
  await model.point();
  expect((await verifyAll(model)).problems).toMatchObject([{ reason: "the CRC of the batch at offset 0 is wrong" }]);
});

test("a damaged point, a partition without a cut and one without an upload are found", async () => {
  const model = new ModelBackup();
  model.create("orders").append();
  model.bucket.damage(pointKey(await model.point()), 20);
  await model.point({ edit: (point) => ({ ...point, partitions: [] }) });
  await model.point({ edit: (point) => ({ ...point, partitions: point.partitions.map((each) => ({ ...each, upload: undefined })) }) });
  expect((await verifyAll(model)).problems).toMatchObject([
    { topic: null, reason: "its checksum is wrong" },
    { topic: "orders", reason: "the restore point does not say where this partition ends" },
    { topic: "orders", offsets: { first: 0, last: 1 }, reason: "no extent has these offsets" },
  ]);
});

test("points that a collection deletes during the verification count as expired, not as damaged", async () => {
  const { model } = await thirtyPoints();
  const points = await listPoints(model.store, signal);
  let collection: Promise<unknown> | undefined;
  const store = model.stores.open("memory://backup");
  const get = store.get.bind(store);
  store.get = async (key, range) => {
    if (key.startsWith("logs/")) await (collection ??= model.keepFrom(25));
    return await get(key, range, signal);
  };
  expect(await verify({ ...model.source, store, points }, signal)).toMatchObject({ points: 6, expiredPoints: 24, problems: [] });
});

test("if the store fails, the verification throws instead of reporting damage", async () => {
  const { model } = await thirtyPoints();
  model.stores.fault = ({ key }) => (key.startsWith("logs/") ? "refuse" : null);
  await expect(verifyAll(model)).rejects.toThrow("simulated failure");
});
