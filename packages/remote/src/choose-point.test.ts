import type { ListedObject, ObjectStore } from "@ottla/host";
import { expect, test, vi } from "vitest";
import { ModelBackup, signal } from "./backup.test.kit.ts";
import { choosePoint } from "./choose-point.ts";

test("the newest point is chosen also if the server lists in another order", async () => {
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
  expect(await choosePoint(store, undefined, signal)).toMatchObject({ barrier });
});
