import { json } from "@ottla/client";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { sessions, stream, testProgram, type Windowed } from "../index.ts";
import { MovingTasks } from "../testing/moving-tasks.test.kit.ts";

const clicks = stream("clicks", json<number>());

test("a record between two sessions merges their results in the order of time", async () => {
  const paths = clicks
    .group()
    .window(sessions("5s", { grace: "1m" }))
    .aggregate<number[]>(
      () => [],
      (path, page) => [...path, page],
      (one, other) => [...one, ...other],
    );
  const program = testProgram(paths);
  for (const second of [9, 1, 5]) await program.send(clicks, second, { key: "ann", timestamp: second * 1_000 });
  expect(program.get(paths, { key: "ann", start: 1_000, end: 9_000 })).toEqual([1, 5, 9]);
});

describe("sessions with `on-close`", () => {
  test("are emitted once, with all of their records", async () => {
    const visits = clicks
      .group()
      .window(sessions("5s", { grace: "4s", emit: "on-close" }))
      .count();
    const program = testProgram(visits.to("visits"));
    for (const timestamp of [1_000, 9_000, 5_000]) await program.send(clicks, 1, { key: "ann", timestamp });
    expect(program.get(visits, { key: "ann", start: 1_000, end: 9_000 })).toBe(3);
    await program.send(clicks, 1, { key: "bob", timestamp: 18_000 });
    expect(program.received("visits")).toEqual([]);
    await program.send(clicks, 1, { key: "bob", timestamp: 18_001 });
    expect(program.received("visits")).toEqual([
      { key: { key: "ann", start: 1_000, end: 9_000 }, value: 3, timestamp: 9_000, headers: [] },
    ]);
    expect(program.get(visits, { key: "ann", start: 1_000, end: 9_000 })).toBe(null);
  });

  test("match a reference computation, for random records and task migrations", { tags: "slow" }, async () => {
    const record = fc.record({ key: fc.constantFrom("a", "b", "c"), passed: fc.nat(8) });
    await fc.assert(
      fc.property(fc.array(record, { maxLength: 60 }), fc.iterator(fc.nat(), { minLength: Infinity }), async (records, draws) => {
        const visits = clicks
          .group()
          .window(sessions(5, { grace: 0, emit: "on-close" }))
          .count();
        const random = (bound: number): number => (draws.next().value as number) % bound;
        const tasks = new MovingTasks(visits.to("visits"), { random });
        const [open, expected] = [new Map<string, { start: number; end: number; count: number }>(), [] as string[]];
        const end = (key: string): void => {
          const session = open.get(key);
          if (session !== undefined) expected.push(`${key} ${session.start}-${session.end}: ${session.count}`);
          open.delete(key);
        };
        let now = 1;
        for (const { key, passed } of records) {
          now += passed;
          tasks.send(clicks, key, 1, now);
          const session = open.get(key);
          if (session !== undefined && now - session.end > 5) end(key);
          open.set(key, { start: open.get(key)?.start ?? now, end: now, count: (open.get(key)?.count ?? 0) + 1 });
        }
        for (const key of open.keys()) end(key);
        tasks.send(clicks, "last", 1, now + 100);
        await tasks.settle();
        const told = tasks.written("visits").map(([text, count]) => {
          const { key, start, end } = JSON.parse(text) as Windowed<string>;
          return `${key} ${Date.parse(String(start))}-${Date.parse(String(end))}: ${String(count)}`;
        });
        expect(told.sort()).toEqual(expected.sort());
        expect(await tasks.entryCount("count-clicks")).toBe(1);
        expect(await tasks.entryCount("count-clicks-ends")).toBe(1);
      }),
      { numRuns: 100 },
    );
  });
});
