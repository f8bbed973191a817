import { randomBytes } from "node:crypto";
import type { ListedObject, ObjectStore } from "@ottla/runtime";
import { describe, expect, onTestFinished, test } from "vitest";

const { signal } = new AbortController();

/** The keys and sizes. */
export async function listed(store: ObjectStore, prefix = "", after = ""): Promise<ListedObject[]> {
  const objects: ListedObject[] = [];
  for await (const { key, sizeBytes } of store.list(prefix, after, signal)) objects.push({ key, sizeBytes });
  return objects;
}

/** The tests that every {@link ObjectStore} must pass.
 * @param openEmpty returns a store without objects
 * @param manyKeys more than one request lists or removes */
export function objectStoreContract(name: string, openEmpty: () => ObjectStore, manyKeys: number): void {
  const open = async (...keys: string[]): Promise<ObjectStore> => {
    const store = openEmpty();
    onTestFinished(() => store.close());
    for (let at = 0; at < keys.length; at += 20)
      await Promise.all(keys.slice(at, at + 20).map((key) => store.put(key, [Buffer.from(key)], signal)));
    return store;
  };
  const keysOf = async (store: ObjectStore, prefix = "", after = ""): Promise<string[]> =>
    (await listed(store, prefix, after)).map(({ key }) => key);

  describe(`an object store (${name})`, () => {
    test("returns an object whole and in ranges", async () => {
      const store = await open();
      await store.put("a/b", [Buffer.from("012"), new Uint8Array(0), Buffer.from("3456789")], signal);
      const text = async (position: number, length: number): Promise<string> =>
        Buffer.from(await store.get("a/b", { position, length }, signal)).toString();
      expect(Buffer.from(await store.get("a/b", null, signal)).toString()).toBe("0123456789");
      expect([await text(0, 1), await text(2, 3), await text(8, 100), await text(10, 1), await text(50, 5)]).toEqual([
        "0",
        "234",
        "89",
        "",
        "",
      ]);
    });

    test("keeps a large object of many parts", async () => {
      const store = await open();
      const parts = Array.from({ length: 2000 }, () => randomBytes(4500));
      await store.put("large", parts, signal);
      const whole = Buffer.concat(parts);
      expect(whole.equals(await store.get("large", null, signal))).toBe(true);
      expect(whole.subarray(4e6, 8.5e6).equals(await store.get("large", { position: 4e6, length: 4.5e6 }, signal))).toBe(true);
    });

    test("keeps an empty object", async () => {
      const store = await open();
      await store.put("claims/c", [], signal);
      expect(await store.get("claims/c", null, signal)).toHaveLength(0);
      expect(await store.get("claims/c", { position: 0, length: 4 }, signal)).toHaveLength(0);
      expect(await listed(store)).toEqual([{ key: "claims/c", sizeBytes: 0 }]);
    });

    test("accepts the same upload twice", async () => {
      expect(await listed(await open("a/b", "a/b"))).toEqual([{ key: "a/b", sizeBytes: 3 }]);
    });

    test("tells that an object is missing", async () => {
      const store = await open("a/b");
      await expect(store.get("a/c", null, signal)).rejects.toMatchObject({ kind: "missing" });
      await expect(store.get("x/y", { position: 0, length: 1 }, signal)).rejects.toMatchObject({ kind: "missing" });
    });

    test("lists by prefix, in key order, after a key", async () => {
      const keys = ["logs/t-1/a", "logs/t-1/b", "logs/t-10/a", "logs/t-2/a", "packs/1", "points/1", "points/2"];
      const store = await open(...[...keys].reverse());
      expect(await keysOf(store)).toEqual(keys);
      expect(await keysOf(store, "logs/t-1/")).toEqual(keys.slice(0, 2));
      expect(await keysOf(store, "logs/t-1")).toEqual(keys.slice(0, 3));
      expect(await keysOf(store, "logs/", "logs/t-1/a")).toEqual(keys.slice(1, 4));
      expect(await keysOf(store, "points/", "points/1")).toEqual(["points/2"]);
      expect(await keysOf(store, "points/", "points/2")).toEqual([]);
      expect(await keysOf(store, "none/")).toEqual([]);
      expect(await keysOf(await open())).toEqual([]);
    });

    test("removes objects, also missing ones", async () => {
      const store = await open("a/1", "a/2", "b/c/1");
      await store.remove([], signal);
      await store.remove(["a/1", "b/c/1", "never/there"], signal);
      expect(await keysOf(store)).toEqual(["a/2"]);
      await store.put("b/c/2", [], signal);
      expect(await keysOf(store)).toEqual(["a/2", "b/c/2"]);
    });

    test("lists and removes more keys than fit into a request", async () => {
      const keys = Array.from({ length: manyKeys }, (_, at) => `packs/${String(at).padStart(5, "0")}`);
      const store = await open(...keys);
      expect(await keysOf(store, "packs/")).toEqual(keys);
      await store.remove(keys.slice(1), signal);
      expect(await keysOf(store)).toEqual(keys.slice(0, 1));
    });

    test("throws the reason of an aborted signal", async () => {
      const store = await open("a");
      const reason = new Error("stopped");
      const aborted = AbortSignal.abort(reason);
      await expect(store.put("b", [], aborted)).rejects.toBe(reason);
      await expect(store.get("a", null, aborted)).rejects.toBe(reason);
      await expect(store.remove(["a"], aborted)).rejects.toBe(reason);
      await expect(store.list("", "", aborted)[Symbol.asyncIterator]().next()).rejects.toBe(reason);
    });

    test("rejects a key that leads out of the store", async () => {
      const store = await open();
      await expect(store.get("../a", null, signal)).rejects.toThrow("is not the key of an object");
      await expect(store.put("/a", [], signal)).rejects.toThrow("is not the key of an object");
      await expect(store.remove(["a/../../b"], signal)).rejects.toThrow("is not the key of an object");
    });
  });
}
