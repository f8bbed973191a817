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
