import { json } from "@ottla/client";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { sliding, stream, testProgram, type Windowed } from "../index.ts";
import { MovingTasks } from "../testing/moving-tasks.test.kit.ts";

const clicks = stream("clicks", json<number>());

interface Click {
  readonly key: string | null;
  readonly timestamp: number;
}

/** The last result of every window, by a plain loop: after each record all windows that are still open are made anew. */
function windowsOf(records: readonly Click[], sizeMs: number, graceMs: number): { results: Map<string, number[]>; late: number } {
  const results = new Map<string, number[]>();
  const kept: (Click & { readonly id: number })[] = [];
  let [now, late] = [0, 0];
  for (const [id, { key, timestamp }] of records.entries()) {
    if (key === null) continue;
    now = Math.max(now, timestamp);
    if (timestamp + sizeMs + graceMs < now) late++;
    else kept.push({ key, timestamp, id });
    for (const { key, timestamp } of kept)
      for (const start of [Math.max(0, timestamp - sizeMs), timestamp + 1]) {
        const within = kept.filter((other) => other.key === key && other.timestamp >= start && other.timestamp <= start + sizeMs);
        if (within.length > 0 && start + sizeMs + graceMs >= now) results.set(`${key} ${start}`, within.map(({ id }) => id).sort());
      }
  }
  return { results, late };
}

describe("sliding windows", () => {
  test("have the records that are no further apart than their size", async () => {
    const counts = clicks
      .group()
      .window(sliding("10s", { grace: 0 }))
      .count();
    const program = testProgram(counts.to("counts"));
    for (const timestamp of [20_000, 25_000, 31_000]) await program.send(clicks, 1, { key: "a", timestamp });
    const told = program.received<number, Windowed<string>>("counts").map(({ key, value }) => [key?.start, key?.end, value]);
    expect(told).toEqual([
      [10_000, 20_000, 1],
      [15_000, 25_000, 2],
      [20_001, 30_001, 1],
      [21_000, 31_000, 2],
      [25_001, 35_001, 1],
    ]);
    expect(program.get(counts, { key: "a", start: 21_000, end: 31_000 })).toBe(2);
  });

  test("emit each result once with `on-close`, when the window has closed", async () => {
    const program = testProgram(
      clicks
        .group()
        .window(sliding("10s", { grace: "1s", emit: "on-close" }))
        .count()
        .to("counts"),
    );
    for (const timestamp of [20_000, 25_000]) await program.send(clicks, 1, { key: "a", timestamp });
    await program.advance("1s");
    expect(program.received("counts")).toMatchObject([{ key: { start: 10_000 }, value: 1, timestamp: 20_000 }]);
    await program.advance("1m");
    expect(program.received("counts").map(({ value }) => value)).toEqual([1, 2, 1]);
  });

  test("are deleted after their retention time, with their records", async () => {
    const counts = clicks
      .group()
      .window(sliding("10s", { grace: 0, retention: "1m" }))
      .count();
    const program = testProgram(counts);
    const window = { key: "a", start: 10_000, end: 20_000 };
    await program.send(clicks, 1, { key: "a", timestamp: 20_000 });
    await program.advance("1m");
    expect(program.get(counts, window)).toBe(1);
    await program.advance("1s");
    expect(program.get(counts, window)).toBe(null);
  });

  const records = fc.array(fc.record({ key: fc.constantFrom("a", "b", null), timestamp: fc.nat(300) }), { maxLength: 40 });

  test.each(["on-update", "on-close"] as const)(
    "match a reference computation with emit %s, for records in any order and task migrations",
    { tags: "slow" },
    async (emit) => {
      await fc.assert(
        fc.property(records, fc.nat(60), fc.iterator(fc.nat(), { minLength: Infinity }), async (records, grace, draws) => {
          const sizeMs = 50;
          const random = (bound: number): number => (draws.next().value as number) % bound;
          const ids = clicks
            .group()
            .window(sliding(sizeMs, { grace, emit }))
            .aggregate<number[]>(
              () => [],
              (all, id) => [...all, id],
            );
          const tasks = new MovingTasks(ids.to("out"), { random });
          for (const [id, { key, timestamp }] of records.entries()) tasks.send(clicks, key, id, timestamp);
          tasks.send(clicks, "end", -1, 1_000);
          await tasks.settle();

          const { results, late } = windowsOf(records, sizeMs, grace);
          const told = tasks.written("out").flatMap(([text, value]) => {
            const { key, start } = JSON.parse(text) as { key: string; start: string };
            return key === "end" ? [] : [[`${key} ${Date.parse(start)}`, (value as number[]).toSorted()] as const];
          });
          expect(new Map(told)).toEqual(results);
          if (emit === "on-close") expect(told.length).toBe(results.size);
          const kept = (await tasks.all(ids)).flatMap(([{ key, start }, all]) =>
            key === "end" ? [] : [[`${key} ${start}`, all.toSorted()] as const],
          );
          expect(new Map(kept)).toEqual(results);
          expect(tasks.dropped.length).toBeGreaterThanOrEqual(late);
        }),
        { numRuns: 40 },
      );
    },
  );
});
