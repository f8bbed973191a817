import { afterEach, expect, test, vi } from "vitest";
import { searchBack } from "./search-back.ts";

afterEach(() => vi.unstubAllGlobals());

test("a search goes back to the first record, and finds each once although others arrive meanwhile", async () => {
  let end = 700;
  const asked: string[] = [];
  vi.stubGlobal("fetch", (address: string) => {
    const query = new URL(address, "http://node").searchParams;
    asked.push(`${query.get("from")} ${query.get("until")} ${query.get("contains")}`);
    const [first, next] = [end + Number(query.get("from")), end + Number(query.get("until") ?? 0)].map((offset) => Math.max(0, offset));
    const [from = 0, until = 0] = [first, next];
    const offsets = Array.from({ length: until - from }, (_, at) => from + at).filter((offset) => offset % 10 === 0);
    const lines = offsets.map((offset) => JSON.stringify({ topic: "t", partition: 0, offset, timestamp: 0, key: null, value: "x" }));
    const progress = from === until ? [] : [JSON.stringify({ progress: { searched: 0, of: until - from } })];
    end += 20;
    return Promise.resolve(new Response([...progress, ...lines].map((line) => `${line}\n`).join("")));
  });
  const found: number[] = [];
  const lengths: number[] = [];
  const search = searchBack("/records", new URLSearchParams({ contains: "x" }), new AbortController().signal, ({ of }) => lengths.push(of));
  for await (const records of search) found.push(...records.map(({ offset }) => offset));
  expect(found.toSorted((a, b) => a - b)).toEqual(Array.from({ length: 70 }, (_, at) => at * 10));
  expect(asked).toEqual(["-50 null x", "-500 -50 x", "-5000 -500 x", "-50000 -5000 x"]);
  expect(lengths).toEqual([50, 500, 740]);
});
