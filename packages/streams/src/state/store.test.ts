import { bytes, type Codec, json, string } from "@ottla/client";
import { expect, test } from "vitest";
import { windowedStoreCodec } from "../program/codecs.ts";
import { type CommittedEntries, Store, type ValueSizes } from "./store.ts";

/** Changes so many values, commits them and reads them again.
 * @returns how many were read from the disk */
function readAgain(count: number, valueBytes: number): number {
  const disk = new Map<string, Uint8Array>();
  let reads = 0;
  const get = (key: Uint8Array): Uint8Array | undefined => {
    reads++;
    return disk.get(Buffer.from(key).toString());
  };
  const store = new Store({ name: "s", meaning: "text", key: string(), value: string() }, { get, scan: async function* () {} });
  const keys = Array.from({ length: count }, (_, at) => `${at}`);
  for (const key of keys) store.set(key, "x".repeat(valueBytes));
  for (const { key, value } of store.changes()) if (value !== null) disk.set(Buffer.from(key).toString(), value);
  store.onCommitted();
  for (const key of keys) expect(store.get(key)).toHaveLength(valueBytes);
  return reads;
}

test("the cache has many small values, or a few large ones", { tags: "slow" }, () => {
  expect(readAgain(5_000, 100)).toBe(0);
  expect(readAgain(500, 100_000)).toBeGreaterThan(400);
});

test("keys are stored as their codec writes them, and found again after a restart", async () => {
  const texts = ["", "DE", "größe", "thirteen char", "k".repeat(200), "ö".repeat(200), "\ud800"];
  const check = async <K>(key: Codec<K>, keys: readonly K[]): Promise<void> => {
    const disk = new Map<string, Uint8Array>();
    const committedEntries: CommittedEntries = {
      get: (bytes) => disk.get(Buffer.from(bytes).toString("hex")),
      async *scan() {
        for (const [id, value] of disk) yield [Buffer.from(id, "hex"), value] as const;
      },
    };
    const open = () => new Store({ name: "s", meaning: "numbers", key, value: json<number>() }, committedEntries);
    const first = open();
    for (const [at, each] of keys.entries()) first.set(each, at);
    const written = first.changes();
    expect(written.map((write) => Buffer.from(write.key))).toEqual(keys.map((each) => Buffer.from(key.encode(each))));
    for (const { key: bytes, value } of written) if (value !== null) disk.set(Buffer.from(bytes).toString("hex"), value);
    const second = open();
    expect(keys.map((each) => second.get(each))).toEqual([...keys.keys()]);
    const found: [K, number][] = [];
    for await (const entry of second.scan()) found.push(entry);
    expect(found).toEqual(keys.map((each, at) => [key.decode(key.encode(each)), at]));
  };
  await check(string(), texts);
  await check(
    json<{ id: string }>(),
    texts.map((id) => ({ id })),
  );
  await check(
    bytes(),
    texts.map((text) => Buffer.from(text)),
  );
  await check(
    windowedStoreCodec(string()),
    texts.map((text, at) => ({ key: text, start: at * 60_000, end: 2 ** 40 + at })),
  );
});

test("a store partition without writes estimates its value size as the largest that the other partitions have measured", () => {
  const sizes: ValueSizes = new Map();
  const changed = (name: string, value: string): Store<string, string> => {
    const definition = { name, meaning: "text", key: string(), value: string() };
    const store = new Store(definition, { get: () => undefined, scan: async function* () {} }, sizes);
    store.set("a", value);
    return store;
  };
  for (const bytes of [999, 9]) changed("s", "x".repeat(bytes)).changes();
  expect(changed("s", "").changedBytes).toBe(1_000);
  expect(changed("other", "").changedBytes).toBe(32 << 10);
});
