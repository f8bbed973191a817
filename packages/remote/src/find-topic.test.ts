import { beforeAll, expect, test } from "vitest";
import { ModelBackup, signal } from "./backup.test.kit.ts";
import { findTopic } from "./find-topic.ts";
import type { PointName } from "./keys.ts";

const model = new ModelBackup();
const points: PointName[] = [];
/** The first and last point of each topic. */
const lives: [name: string, first: number, last: number][] = [
  ["alive", 1, 1000],
  ["deleted", 1, 317],
  ["middle", 600, 700],
  ["brief", 123, 123],
  ["recreated", 1, 400],
  ["recreated", 401, 1000],
  ["twice", 1, 200],
  ["twice", 985, 985],
];

beforeAll(async () => {
  for (let barrier = 1; barrier <= 1000; barrier++) {
    for (const [name, first] of lives) if (first === barrier) model.create(name);
    points.push(await model.point());
    for (const [name, , last] of lives) if (last === barrier) model.topics.delete(name);
  }
});

test.each([
  ["alive", 1000, undefined, 15],
  ["deleted", 317, undefined, 70],
  ["middle", 700, undefined, 100],
  ["brief", 123, undefined, 1000],
  ["recreated", 1000, 400, 30],
  ["twice", 985, 200, 70],
  ["unknown", undefined, undefined, 1000],
])("the topic %s is found at point %s, and its namesake at %s, with at most %i reads", async (name, point, namesake, maxReads) => {
  const before = model.stores.requests.get;
  const found = await findTopic({ ...model.source, points, name }, signal);
  expect([found?.point.barrier, found?.namesake?.barrier]).toEqual([point, namesake]);
  expect(model.stores.requests.get - before).toBeLessThanOrEqual(maxReads);
});

test("a damaged point fails the search only if it may be the last one with the topic", async () => {
  const small = new ModelBackup();
  small.create("orders");
  const all: PointName[] = [];
  for (let at = 0; at < 5; at++) all.push(await small.point());
  const find = () => findTopic({ ...small.source, points: all, name: "orders" }, signal);
  const keys = small.bucket.keys("points/");
  small.bucket.damage(keys[2] ?? "");
  expect(await find()).toEqual({ point: all[4], namesake: undefined });
  small.bucket.damage(keys[4] ?? "");
  await expect(find()).rejects.toThrow(`Cannot read the object ${keys[4]}`);
});
