import type { ListedObject, ObjectStore } from "@ottla/host";
import { expect, test, vi } from "vitest";
import { ModelBackup, signal } from "./backup.test.kit.ts";
import { choosePoint } from "./choose-point.ts";
import { pointKey } from "./keys.ts";

test("the newest point is chosen even if the server does not list objects in key order", async () => {
  const model = new ModelBackup();
  await model.point();
  const { barrier } = await model.point();
  const store: ObjectStore = model.store;
  const list = store.list.bind(store);
  vi.spyOn(store, "list").mockImplementation(async function* (...request) {
    const objects: ListedObject[] = [];
    for await (const object of list(...request)) objects.push(object);
    yield* objects.toReversed();
  });
  expect(await choosePoint(store, {}, signal)).toMatchObject({ barrier });
});

const HOUR = 3_600_000;

/** Points numbered from 1, each with the hour in its name and the hour at which it was stored. */
async function chosenAt(hour: number, ...times: [named: number, stored: number][]): Promise<number> {
  const { bucket, store } = new ModelBackup();
  for (const [at, [named, stored]] of times.entries())
    bucket.put(pointKey({ barrier: at + 1, timeMs: named * HOUR }), new Uint8Array(1), stored * HOUR);
  return (await choosePoint(store, { untilMs: hour * HOUR }, signal)).barrier;
}

test("a point whose controller's clock was behind is not chosen for a time before it was stored", async () => {
  expect(await chosenAt(101, [100, 100], [50, 102], [103, 103])).toBe(1);
  expect(await chosenAt(102, [100, 100], [50, 102], [103, 103])).toBe(2);
});

test("if a store was copied in two passes, a time between them is rejected as ambiguous", async () => {
  await expect(chosenAt(103, [99, 100], [100, 100], [102, 104], [104, 104])).rejects.toThrow(/restore point 3 .* copied .* --point/);
});

test("a point whose controller's clock was ahead does not keep later points from being chosen", async () => {
  expect(await chosenAt(103, [100, 100], [900, 101], [102, 102], [104, 104])).toBe(3);
});

test("in a copied store, points are chosen by the times in their names, not by when they were stored", async () => {
  expect(await chosenAt(101, [100, 200], [101, 200], [102, 200], [201, 201])).toBe(2);
});

test("a time is rejected if the points' order contradicts their times, and the store cannot tell which are right", async () => {
  const copied: [number, number][] = [
    [100, 200],
    [102, 200],
    [50, 200],
  ];
  await expect(chosenAt(101, ...copied)).rejects.toThrow(/point 2 has the time .* the later point 3 .* choose one with --point/);
  await expect(chosenAt(150, ...copied)).rejects.toThrow("because a clock was wrong");
  expect(await chosenAt(200, ...copied)).toBe(3);
});

test("if both clocks were behind for a point, a time that may be before that point is rejected as ambiguous", async () => {
  await expect(chosenAt(101, [100, 100], [50, 50], [110, 110])).rejects.toThrow(/point 1 has the time .* the later point 2/);
  expect(await chosenAt(110, [100, 100], [50, 50], [110, 110])).toBe(3);
});

test("a point is chosen by its number", async () => {
  const model = new ModelBackup();
  const first = await model.point();
  await model.point();
  expect(await choosePoint(model.store, { number: 1 }, signal)).toEqual(first);
  await expect(choosePoint(model.store, { number: 3 }, signal)).rejects.toThrow("the numbers are between 1 and 2");
});
