import { memoryHost, SeededRandom } from "@ottla/host";
import { expect, test } from "vitest";
import { LevelState } from "../state/level-state.ts";
import type { Write } from "../state/store.ts";
import { MemoryState } from "../state/memory-state.ts";
import { StoreRestorer } from "./store-restorer.ts";

const part = { store: "counts", partition: 0 };
/** A changelog that stays in one leader epoch. */
const cluster = {
  changelog: { name: "counts", id: "1", tombstoneRetentionMs: null },
  admin: { hasHistory: () => Promise.reject(new Error("the epoch has not changed")) },
  signal: new AbortController().signal,
};
const endingAt = (offset: number) => ({ offset, leaderEpoch: 0 });
const recordsUntil = (writes: readonly Write[], nextOffset: number) =>
  writes.map((write, at) => ({ ...write, offset: nextOffset - writes.length + at, leaderEpoch: 0 }));

test("the restorer of a revoked partition cannot overwrite the state after the partition was assigned again", async () => {
  const state = new MemoryState();
  const copy = (): StoreRestorer => new StoreRestorer({ clock: memoryHost().clock, state, part, ...cluster });
  const [key, older, newer] = ["a", "1", "2"].map((text) => Buffer.from(text)) as [Buffer, Buffer, Buffer];
  const [first, second] = [copy(), copy()];
  await first.begin(endingAt(2));
  await second.begin(endingAt(2));
  await second.applyRecords(recordsUntil([{ key, value: newer }], 2));
  await expect(first.applyRecords(recordsUntil([{ key, value: older }], 1))).rejects.toMatchObject({ error: "UNKNOWN_MEMBER_ID" });
  expect(state.committedEntries(part).get(key)).toEqual(newer);
});

test("an interrupted restore does not make an old state count as recent, which would let it miss tombstones", async () => {
  const { clock } = memoryHost();
  const state = new MemoryState();
  const write = { key: Buffer.from("a"), value: Buffer.from("1") };
  const beginAfter = async (hours: number, end: number): Promise<StoreRestorer> => {
    clock.shiftWall(hours * 3_600_000);
    const copy = new StoreRestorer({ clock, state, part, ...cluster });
    await copy.begin(endingAt(end));
    return copy;
  };
  await (await beginAfter(0, 1)).applyRecords(recordsUntil([write], 1));
  const interrupted = await beginAfter(11, 10);
  expect(interrupted.offset).toBe(1);
  await interrupted.applyRecords(recordsUntil([write], 2));
  expect((await beginAfter(11, 10)).offset).toBe(0);
});

for (let seed = 1; seed <= 20; seed++)
  test(`a copy equals the changelog, however often the process is killed or the power fails (seed ${seed})`, async () => {
    const random = new SeededRandom(seed);
    const changelog = Array.from({ length: 300 }, () => change(random));
    /** Each change has so many offsets, so that the changelog is long. */
    const step = 100;
    const restoredUntil = 200;
    let host = memoryHost({ seed });
    let state = await LevelState.open(host, "/state", "one");
    const begin = async (end: number): Promise<StoreRestorer> => {
      const copy = new StoreRestorer({ clock: host.clock, state, part, ...cluster });
      await copy.begin(endingAt(end * step));
      return copy;
    };
    let copy = await begin(restoredUntil);
    let faults = 4;
    for (let at = 0; at < changelog.length;) {
      const until = Math.min(changelog.length, at + 1 + random.below(20));
      await copy.applyRecords(recordsUntil(changelog.slice(at, until), until * step));
      at = until;
      if (faults === 0 || random.below(8) > 0) continue;
      faults--;
      if (random.below(2) === 0) host.kill();
      else host.crash({ keep: "random" });
      host = host.restart();
      state = await LevelState.open(host, "/state", "one");
      copy = await begin(Math.max(restoredUntil, at));
      at = copy.offset / step;
    }
    const expected = new Map<string, string>();
    for (const { key, value } of changelog)
      if (value === null) expected.delete(String(key));
      else expected.set(String(key), brief(value));
    const { get, scan } = state.committedEntries(part);
    const found: [string, string][] = [];
    for await (const [key, value] of scan(null, null)) found.push([String(Buffer.from(key)), brief(value)]);
    expect(found).toEqual([...expected].sort(([a], [b]) => (a < b ? -1 : 1)));
    for (const { key } of changelog)
      expect([key, get(key)].map((bytes) => bytes && brief(bytes))).toEqual([brief(key), expected.get(String(key))]);
  });

test(
  "a large copy continues after the process was killed, and an earlier version restores it from the beginning",
  { tags: "slow" },
  async () => {
    let host = memoryHost();
    const value = Buffer.alloc(1 << 20, "value");
    const copyOf = async (): Promise<{ copy: StoreRestorer; state: LevelState }> => {
      const state = await LevelState.open(host, "/state", "one");
      const copy = new StoreRestorer({ clock: host.clock, state, part, ...cluster });
      await copy.begin(endingAt(20_000));
      return { copy, state };
    };
    const { copy } = await copyOf();
    for (let at = 1; at <= 70; at++) await copy.applyRecords(recordsUntil([{ key: Buffer.from([at]), value }], at * 100));
    host.kill();
    host = host.restart();
    const store = await host.stores.openCache("/state/1");
    expect(JSON.parse(Buffer.from((await store.get(Buffer.from("@position/counts/0"))) ?? []).toString())).toMatchObject({ changelog: "" });
    await store.close();
    const { copy: next, state } = await copyOf();
    expect(next.offset).toBe(6_400);
    await next.applyRecords(recordsUntil([{ key: Buffer.from([65]), value: null }], 20_000));
    const { get } = state.committedEntries(part);
    expect([1, 64].map((at) => Buffer.compare(get(Buffer.from([at])) ?? Buffer.alloc(0), value))).toEqual([0, 0]);
  },
);

/** A change of one of thirty keys: the values are small, large or gone, and lie in memory as those of a batch do. */
function change(random: SeededRandom): Write {
  const key = Buffer.from(`key ${random.below(30)}`);
  const bytes = random.bytes(3_000);
  const from = random.below(100);
  return { key, value: random.below(5) === 0 ? null : bytes.subarray(from, from + random.below(random.below(2) === 0 ? 30 : 2_500)) };
}

/** The length of a random value, and how it begins and ends. */
function brief(bytes: Uint8Array): string {
  const hex = Buffer.from(bytes).toString("hex");
  return `${bytes.length} bytes: ${hex.slice(0, 16)}…${hex.slice(-16)}`;
}
