import type { Clock } from "@ottla/host";
import { expect, test } from "vitest";
import { AnswerCache } from "./answer-cache.ts";

function setUp(characters = 1) {
  const timers = new Set<{ readonly atMs: number; run(): void }>();
  const state = { nowMs: 0, calls: 0 };
  const after = (delayMs: number, run: () => void) => {
    const timer = { atMs: state.nowMs + delayMs, run };
    timers.add(timer);
    return { cancel: () => void timers.delete(timer) };
  };
  const cache = new AnswerCache({ monotonicMs: () => state.nowMs, wallMs: () => state.nowMs, after } as Clock);
  const ask = (method: string, ...args: unknown[]) =>
    cache.answer(method, args, () => Promise.resolve(String(++state.calls).padEnd(characters)));
  const advance = (ms: number): void => {
    state.nowMs += ms;
    for (const timer of timers) if (timer.atMs <= state.nowMs) timer.run();
  };
  return { cache, ask, advance, state, timers };
}

test.each([
  ["a small answer", 1, 2000],
  ["a megabyte", 1_000_000, 10_000],
  ["a huge answer", 5_000_000, 15_000],
])("identical calls share %s from the cache for a limited time, after which it is evicted", async (_, characters, ageMs) => {
  const { ask, advance, state, timers } = setUp(characters);
  await Promise.all([ask("listTopics"), ask("listTopics")]);
  advance(ageMs - 1);
  await ask("listTopics");
  expect(state.calls).toBe(1);
  advance(1);
  expect(timers.size).toBe(0);
  await ask("listTopics");
  expect(state.calls).toBe(2);
});

test("other arguments, a preview and a read after a change all reach the cluster", async () => {
  const { ask } = setUp();
  const answers = [await ask("groupLag", "a"), await ask("groupLag", "b"), await ask("planGroupReset"), await ask("planGroupReset")];
  await ask("resetGroupOffsets");
  expect([...answers, await ask("groupLag", "a")]).toEqual(["1", "2", "3", "4", "6"]);
});

test("the answer of a slow call is kept longer", async () => {
  const { cache, ask, advance } = setUp();
  const slow = cache.answer("listTopics", [], () => Promise.resolve("slow"));
  advance(2500);
  await slow;
  advance(5000);
  expect(await ask("listTopics")).toBe("slow");
});

test("an error is not kept", async () => {
  const { cache, ask } = setUp();
  await expect(cache.answer("listTopics", [], () => Promise.reject(new Error("down")))).rejects.toThrow("down");
  expect(await ask("listTopics")).toBe("1");
});
