import { json } from "@ottla/client";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { calendar, stream, testProgram, type Windowed } from "../index.ts";
import { MovingTasks } from "../testing/moving-tasks.test.kit.ts";

const sales = stream("sales", json<number>());
const timeZone = "Europe/Berlin";
const dates = new Intl.DateTimeFormat("en-CA", { timeZone, dateStyle: "short" });

describe("windows of a calendar", () => {
  test("end at midnight where the user is, also when clocks are set back", async () => {
    const perDay = sales
      .group()
      .window(calendar("day", { grace: 0, timeZone, emit: "on-close" }))
      .count();
    const program = testProgram(perDay.to("per-day"));
    for (const time of ["2026-10-25T00:00+02:00", "2026-10-25T23:59:59.999+01:00", "2026-10-26T00:00+01:00"]) {
      expect(program.received("per-day")).toEqual([]);
      await program.send(sales, 1, { key: "shop", timestamp: Date.parse(time) });
    }
    const [start, end] = ["2026-10-25T00:00+02:00", "2026-10-26T00:00+01:00"].map((time) => Date.parse(time));
    expect(program.received("per-day")).toMatchObject([{ key: { key: "shop", start, end }, value: 2, timestamp: end! - 1 }]);
  });

  test("put each record into its local calendar day, also across task migrations", { tags: "slow" }, async () => {
    const from = Date.parse("2026-03-20");
    const record = fc.record({ key: fc.constantFrom("a", "b"), timestamp: fc.integer({ min: from, max: from + 14 * 86_400_000 }) });
    await fc.assert(
      fc.property(fc.array(record, { maxLength: 50 }), fc.iterator(fc.nat(), { minLength: Infinity }), async (records, draws) => {
        const perDay = sales
          .group()
          .window(calendar("day", { timeZone, grace: "30d" }))
          .count();
        const tasks = new MovingTasks(perDay, { random: (bound) => (draws.next().value as number) % bound });
        const expected = new Map<string, number>();
        for (const { key, timestamp } of records) {
          tasks.send(sales, key, 1, timestamp);
          const day = `${key} ${dates.format(timestamp)}`;
          expected.set(day, (expected.get(day) ?? 0) + 1);
        }
        await tasks.settle();
        const dayOf = ({ key, start }: Windowed<string>): string => `${key} ${dates.format(start)}`;
        expect(new Map((await tasks.all(perDay)).map(([window, count]) => [dayOf(window), count]))).toEqual(expected);
      }),
      { numRuns: 50 },
    );
  });

  test("are refused for a time zone or a unit that is not known", () => {
    expect(() => calendar("day", { timeZone: "Berlin" })).toThrow(/"Berlin".*such as "Europe\/Berlin"/);
    expect(() => calendar("year" as "day")).toThrow(/"year".*"month"/);
  });
});
