import { json } from "@ottla/client";
import { expect, test } from "vitest";
import { stream } from "../index.ts";
import { planOf } from "../program/plan.ts";
import { ANY_TIME } from "./entries.ts";
import { type LocalTasks, partitionOf, queryLocally } from "./local-part.ts";
import { tablesOf } from "./tables.ts";

test("a missing key gives null only if no other process can have it", async () => {
  const counts = stream("words", json()).group().count({ name: "counts" });
  const [table] = tablesOf(planOf(counts)).values();
  const topicsOf = (isInternal: boolean) => [{ name: "words", partitions: 2, isInternal }];
  const key = Buffer.from("a");
  const own = partitionOf(key, topicsOf(true));
  const empty = { store: () => ({ get: () => null }) } as never;
  const read = async (isInternal: boolean, ...partitions: number[]): Promise<number> => {
    const local: LocalTasks = { topicsOf: () => topicsOf(isInternal), storesOf: () => new Map(partitions.map((each) => [each, empty])) };
    let count = 0;
    for await (const _ of queryLocally(table!, { ...ANY_TIME, key }, local)) count++;
    return count;
  };
  expect(await read(true, own)).toBe(0);
  expect(await read(false, 0, 1)).toBe(0);
  await expect(read(true, 1 - own)).rejects.toMatchObject({ name: "ElsewhereError", partition: own });
  // Whoever writes the topic may have chosen another partition for the key.
  await expect(read(false, own)).rejects.toMatchObject({ name: "ElsewhereError", partition: 1 - own });
});

test("a key that is in its default partition is found without a look into the others", async () => {
  const [table] = tablesOf(planOf(stream("words", json()).group().count({ name: "counts" }))).values();
  const topics = [{ name: "words", partitions: 100, isInternal: false }];
  const key = Buffer.from("a");
  const lookups = async (holder: number): Promise<number[]> => {
    const looked: number[] = [];
    const storesAt = (partition: number) =>
      ({ store: () => ({ get: () => (looked.push(partition), partition === holder ? Buffer.from("7") : null) }) }) as never;
    const stores = new Map(Array.from({ length: 100 }, (_, partition) => [partition, storesAt(partition)]));
    const { value } = await queryLocally(table!, { ...ANY_TIME, key }, { topicsOf: () => topics, storesOf: () => stores }).next();
    expect(value?.[0]).toBe("a");
    return looked;
  };
  const own = partitionOf(key, topics);
  expect(await lookups(own)).toEqual([own]);
  // Another partitioner has chosen the last partition.
  expect(await lookups(99)).toHaveLength(100);
});
