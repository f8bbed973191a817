import { mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { memoryHost, nodeHost, writeWhole } from "@ottla/host";
import { LevelState } from "./level-state.ts";

const part = { store: "counts", partition: 0 };
const key = Buffer.from("a");

test("if the process is killed while a state is cleared, none of its remaining entries is used", async () => {
  for (let interrupted = 1; interrupted <= 2; interrupted++) {
    const host = memoryHost();
    const state = await LevelState.open(host, "/state", "one");
    await state.write([{ ...part, writes: [{ key, value: key }], position: { changelog: "old", offset: 7, writtenMs: 1 } }]);
    let batches = 0;
    host.disk.fault = (operation) => (operation === "store batch" && ++batches === interrupted ? "crash" : undefined);
    host.disk.keepAtFault = "all";
    await expect(state.clear(part)).rejects.toThrow();

    const next = await LevelState.open(host.restart(), "/state", "two");
    expect(next.name).toBe("one");
    const isCleared = next.committedEntries(part).get(key) === undefined && next.positionOf(part) === null;
    expect(isCleared || next.positionOf(part)?.changelog === "").toBe(true);
  }
});

test("a state whose log has a gap is restored completely", async () => {
  const directory = await mkdtemp(join(tmpdir(), "ottla-state-"));
  try {
    const host = nodeHost();
    {
      await using state = await LevelState.open(host, directory, "one");
      for (let offset = 1; offset <= 20; offset++)
        await state.write([
          {
            ...part,
            writes: [{ key: Buffer.from([offset]), value: Buffer.alloc(8_192, 1) }],
            position: { changelog: "c", offset, writtenMs: 1 },
          },
        ]);
    }
    const place = join(directory, "1");
    const log = join(place, (await readdir(place)).find((name) => name.endsWith(".log")) ?? "");
    const bytes = await readFile(log);
    await writeFile(log, bytes.fill(0, 65_536, 69_632)); // a page that a power failure has taken
    await using state = await LevelState.open(host, directory, "two");
    expect([state.positionOf(part), state.name]).toEqual([null, "two"]);
    expect(state.committedEntries(part).get(Buffer.from([20]))).toBeUndefined();
  } finally {
    await rm(directory, { recursive: true });
  }
});

test("values that an earlier version has restored, without checksums, are read", async () => {
  const host = memoryHost();
  const value = Buffer.alloc(300, "value");
  const position = { changelog: "c", offset: 2_000, writtenMs: 1 };
  const restored = { file: { id: "abc", size: 5 + value.length, until: 1_000 }, position };
  const place = Buffer.alloc(20);
  place.writeBigUInt64BE(0xabcn);
  place.writeDoubleBE(5, 8);
  place.writeUInt32BE(value.length, 16);
  const store = await host.stores.openCache("/state/1");
  await store.batch([
    { type: "put", key: Buffer.from("@position/counts/0"), value: Buffer.from(JSON.stringify({ changelog: "", offset: 0, restored })) },
    { type: "put", key: Buffer.from("counts/0/a"), value: place },
  ]);
  await store.close();
  await writeWhole(host.disk, "/state/1/restored-abc", Buffer.concat([Buffer.alloc(5), value]));
  await using state = await LevelState.open(host, "/state", "one");
  expect([state.positionOf(part), state.committedEntries(part).get(key)]).toEqual([position, value]);
});

test("writes that wait together share a batch, and keep their order", async () => {
  const host = memoryHost();
  const state = await LevelState.open(host, "/state", "one");
  let batches = 0;
  host.disk.fault = (operation) => void (batches += operation === "store batch" ? 1 : 0);
  const positionAt = (offset: number) => ({ changelog: "c", offset, writtenMs: 1 });
  await Promise.all(
    [1, 2, 3].map((at) => state.write([{ ...part, writes: [{ key, value: Buffer.from([at]) }], position: positionAt(at) }])),
  );
  expect(batches).toBe(1);
  host.kill();
  const next = await LevelState.open(host.restart(), "/state", "two");
  expect([next.positionOf(part), next.committedEntries(part).get(key)?.[0]]).toEqual([positionAt(3), 3]);
});

test("a small write is not split, so that a query sees all of it or nothing", async () => {
  const host = memoryHost();
  await using state = await LevelState.open(host, "/state", "one");
  const write = (names: string[], kib: number) => {
    const writes = names.map((name) => ({ key: Buffer.from(name), value: Buffer.alloc(kib << 10) }));
    return state.write([{ ...part, writes, position: { changelog: "c", offset: kib, writtenMs: 1 } }]);
  };
  const names = ["a", "b", "c"];
  const seen: number[] = [];
  const count = () => seen.push(names.filter((name) => state.committedEntries(part).get(Buffer.from(name)) !== undefined).length);
  host.disk.fault = (operation) => void (operation === "store batch" && count());
  await Promise.all([write(["large"], 900), write(names, 100)]);
  count();
  expect(seen).toEqual([0, 0, 3]);
});
