import { expect, test } from "vitest";
import type { Store } from "@ottla/runtime";
import { storeContract } from "../contract/store-contract.ts";
import { memoryHost } from "./memory-host.ts";

storeContract("in memory", async () => {
  const { disk, stores } = memoryHost();
  await disk.makeDirectory("/data");
  return { stores, directory: "/data" };
});

const key = (value: number): Uint8Array => new Uint8Array([value]);
const put = (value: number) => ({ type: "put", key: key(value), value: key(value) }) as const;

async function keys(store: Store): Promise<number[]> {
  const found: number[] = [];
  for await (const [name] of store.scan()) found.push(name[0] ?? -1);
  return found;
}

test("a crash keeps finished batches, and an unfinished one entirely or not at all", async () => {
  const outcomes = new Set<string>();
  for (let seed = 0; seed < 20; seed += 1) {
    const host = memoryHost({ seed });
    const store = await host.stores.open("/s", { create: true });
    await store.batch([put(1), put(2)]);
    const unresolved = store.batch([put(3), put(4)]);
    host.crash({ keep: "random" });
    await expect(unresolved).rejects.toMatchObject({ name: "DiskError" });
    const again = await host.restart().stores.open("/s", { create: false });
    outcomes.add(String(await keys(again)));
  }
  expect([...outcomes].sort()).toEqual(["1,2", "1,2,3,4"]);
});

test("after a rejected batch the store refuses every call, and the batch may be stored or not", async () => {
  const outcomes = new Set<string>();
  for (let seed = 0; seed < 20; seed += 1) {
    const { disk, stores } = memoryHost({ seed });
    const store = await stores.open("/s", { create: true });
    disk.failNext("store batch", "ENOSPC");
    await expect(store.batch([put(1)])).rejects.toMatchObject({ code: "ENOSPC" });
    await expect(store.batch([put(2)])).rejects.toMatchObject({ code: "ENOSPC" });
    await expect(store.get(key(1))).rejects.toMatchObject({ code: "ENOSPC" });
    await store.close();
    outcomes.add(String(await keys(await stores.open("/s", { create: false }))));
  }
  expect([...outcomes].sort()).toEqual(["", "1"]);
});

test("a test can drop the last batch of a store, damage its values and empty it", async () => {
  const { stores } = memoryHost();
  const store = await stores.open("/s", { create: true });
  await store.batch([put(1)]);
  await store.batch([put(2), { type: "delete", key: key(1) }]);
  stores.loseLastBatch("/s");
  expect(await keys(store)).toEqual([1]);
  stores.flipBit("/s", 0);
  expect(await store.get(key(1))).toEqual(key(0));
  stores.empty("/s");
  expect(await keys(store)).toEqual([]);
});

test("a crash takes batches while syncs are ignored", async () => {
  const host = memoryHost();
  const store = await host.stores.open("/s", { create: true });
  await store.batch([put(1)]);
  host.disk.ignoreSyncs = true;
  await store.batch([put(2)]);
  expect(await keys(store)).toEqual([1, 2]);
  expect(await keys(await host.restart().stores.open("/s", { create: false }))).toEqual([1]);
});

test("a killed process leaves its cache whole, a power failure takes the last batches of it", async () => {
  const left = new Set<string>();
  for (let seed = 0; seed < 30; seed += 1) {
    const host = memoryHost({ seed });
    const cache = await host.stores.openCache("/s");
    await cache.batch([put(1)]);
    await cache.batch([put(2)]);
    host.kill();
    const later = host.restart();
    expect(await keys(await later.stores.openCache("/s"))).toEqual([1, 2]);
    later.crash({ keep: "random" });
    left.add(String(await keys(await later.restart().stores.openCache("/s"))));
  }
  expect([...left].sort()).toEqual(["", "1", "1,2"]);
});

test("an old copy of the disk brings the old entries of its stores back", async () => {
  const host = memoryHost();
  const store = await host.stores.open("/s", { create: true });
  await store.batch([put(1)]);
  const snapshot = host.disk.takeSnapshot();
  await store.batch([put(2)]);
  const later = host.restart();
  later.disk.restoreSnapshot(snapshot);
  const again = await later.stores.open("/s", { create: false });
  expect(await keys(again)).toEqual([1]);
  expect(later.stores.sizes("/s")).toEqual([1]);
});
