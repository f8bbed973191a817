import { ObjectStoreError } from "@ottla/host";
import { expect, test } from "vitest";
import { ModelBackup, signal } from "./backup.test.kit.ts";
import { lastExpired } from "./collect.ts";
import { newDataKey, PACKS } from "./keys.ts";
import { listPoints } from "./points.ts";
import { verify } from "./verify.ts";

const barriers = async (model: ModelBackup): Promise<number[]> => (await listPoints(model.store, signal)).map(({ barrier }) => barrier);

test.each(Array.from({ length: 20 }, (_, seed) => seed))(
  "every point that is kept stays whole, with failing requests and two collections at a time (seed %i)",
  { tags: "slow" },
  async (seed) => {
    const model = new ModelBackup(seed);
    const { random, stores, bucket } = model;
    stores.pageSize = 3;
    for (let round = 0; round < 25; round++) {
      for (let upload = random.below(3); upload >= 0; upload--) {
        for (let change = random.below(12); change > 0; change--) model.changeAtRandom();
        if (upload > 0) model.upload();
      }
      bucket.put(newDataKey(PACKS, random.below(model.barrier + 1), random), new Uint8Array(1));
      await model.point({ isCommitted: random.below(5) > 0 });
      if (random.below(2) === 0) continue;

      const from = model.barrier - random.below(6);
      const due = (await barriers(model)).filter((barrier) => barrier >= from);
      stores.fault = () => (random.below(40) > 0 ? null : random.below(2) === 0 ? "fail" : "lose-answer");
      const outcomes = await Promise.allSettled([model.keepFrom(from), model.keepFrom(from - random.below(3))]);
      stores.fault = null;
      expect(outcomes.filter((each) => each.status === "rejected" && !(each.reason instanceof ObjectStoreError))).toEqual([]);
      const points = await listPoints(model.store, signal);
      expect(points.map(({ barrier }) => barrier)).toEqual(expect.arrayContaining(due));
      expect((await verify({ ...model.source, points }, signal)).problems).toEqual([]);
      for (const point of points) expect(await model.read(point)).toEqual(model.expected.get(point.barrier));
    }

    model.topics.clear();
    const { barrier } = await model.point();
    const result = await model.keepFrom(barrier);
    expect(bucket.keys()).toEqual([expect.stringMatching(/^points\//)]);
    expect(result).toMatchObject({ points: { keptBytes: bucket.sizeBytes }, objects: { keptBytes: 0 } });
  },
);

test("records below a partition's start offset are deleted once no kept point needs them", async () => {
  const model = new ModelBackup();
  const topic = model.create("orders");
  for (let count = 0; count < 30; count++) {
    topic.append();
    await model.point();
  }
  topic.start = 56;
  const point = await model.point();
  await model.keepFrom(point.barrier - 1);
  const before = model.bucket.sizeBytes;
  const { points, objects } = (await model.keepFrom(point.barrier))!;
  expect([points.deletedBytes + objects.deletedBytes, points.deleted]).toEqual([before - model.bucket.sizeBytes, 1]);
  expect(model.bucket.keys().length).toBeLessThanOrEqual(5);
  expect(await model.read(point)).toEqual({ orders: [56, 57, 58, 59] });
});

test("an unfinished compacted copy, uploads that may still be committed, and foreign objects stay", async () => {
  const model = new ModelBackup();
  const topic = model.create("orders");
  topic.append();
  model.upload();
  const copy = model.own(topic, new Uint8Array(1));
  topic.replacement = { ...topic.chain, extents: topic.chain.extents.map((extent) => ({ ...extent, blob: copy })) };
  const orphan = model.own(topic, new Uint8Array(1));
  topic.append();
  await model.point();
  const foreign = ["claims/x", "logs/notes", `${orphan.key}-copy`, "packs/000000000000-x", "points/000000000000-x", "README"];
  for (const key of foreign) model.bucket.put(key, new Uint8Array(1));
  const recent = model.own(topic, new Uint8Array(1));
  await model.keepFrom(1);
  expect(model.bucket.keys()).toEqual(expect.arrayContaining([copy.key, recent.key, ...foreign]));
  expect(model.bucket.keys()).not.toContain(orphan.key);
});

test("a point that the controllers did not commit causes no object to be deleted", async () => {
  const model = new ModelBackup();
  const topic = model.create("orders");
  await model.point();
  topic.append();
  model.upload();
  // The upload is committed only after the second point was written.
  const withoutIt = {
    cut: { topicId: topic.id, partition: 0, leaderEpoch: 0, startOffset: 0, endOffset: 0, transactions: [] },
    upload: undefined,
    tiered: false,
  };
  await model.point({ isCommitted: false, edit: (point) => ({ ...point, partitions: [withoutIt] }) });
  await model.keepFrom(2);
  const third = await model.point();
  await model.keepFrom(2);
  expect(await model.read(third)).toEqual({ orders: [0, 1] });
  expect(await barriers(model)).toEqual([1, 2, 3]);
});

test("a point with a wrong time neither expires the earlier ones nor keeps them for ever", async () => {
  const model = new ModelBackup();
  for (const timeMs of [1000, 9e12, 3000, 4000, 5000, 1, 7000]) await model.point({ edit: (point) => ({ ...point, timeMs }) });
  await model.keepFrom(4);
  expect(await barriers(model)).toEqual([4, 5, 6, 7]);
});

test("no records are deleted while a manifest cannot be read, or the committed point is not in the store", async () => {
  const model = new ModelBackup();
  model.create("deleted").append();
  await model.point();
  model.topics.clear();
  const topic = model.create("orders");
  topic.append();
  await model.point();
  const keys = model.bucket.keys();
  await model.keepFrom(9, 9);
  await model.keepFrom(9, 0);
  const { key = "", position } = topic.upload?.manifest ?? {};
  model.bucket.damage(key, position);
  expect(await model.keepFrom(2)).toBeNull();
  expect(model.bucket.keys()).toEqual(keys.filter((each) => !each.startsWith("points/000000000001")));
});

test("a point that another copy of the cluster wrote during a take-over causes no object to be deleted", async () => {
  const model = new ModelBackup();
  model.create("orders").append();
  await model.point();
  await model.point({ edit: (point) => ({ ...point, storeId: "former", partitions: [] }) });
  expect(await model.keepFrom(2)).toBeNull();
  expect(await model.read(await model.point())).toEqual({ orders: [0, 1] });
});

test.each([
  ["both clocks say so", { nowMs: 30, storeNowMs: 30 }, 1],
  ["only the controller's clock says so", { nowMs: 900, storeNowMs: 29 }, 0],
  ["only the store's clock says so", { nowMs: 29, storeNowMs: 900 }, 0],
  ["the store's clock has been set back", { nowMs: 30, storeNowMs: 5 }, 0],
  ["the store has no clock", { nowMs: 30, storeNowMs: undefined }, 1],
])("a point expires only if every available clock says that it is older than the retention: %s", (_, times, index) => {
  const points = [10, 20, 30].map((timeMs) => ({ barrier: timeMs, timeMs, modifiedMs: timeMs }));
  expect(lastExpired(points, { ...times, committedPoint: 30, retentionMs: 10 })).toBe(index);
});
