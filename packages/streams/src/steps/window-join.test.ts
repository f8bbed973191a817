import { json } from "@ottla/client";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { stream, type StreamRecord, testProgram, tumbling, type Windowed } from "../index.ts";

const HOUR_MS = 3_600_000;
const [requests, errors] = [stream("requests", json<number>()), stream("errors", json<number>())];
const minutes = tumbling("1m", { grace: 0, emit: "on-close", retention: "1h" });
const [requestCounts, errorCounts] = [requests.group().window(minutes).count(), errors.group().window(minutes).count()];

/** The latest value of each window, by its start. */
function latest(records: readonly StreamRecord<unknown, Windowed<string>>[]): Map<number | undefined, unknown> {
  return new Map(records.map(({ key, value }) => [key?.start, value]));
}

describe("tables with `on-close` results", () => {
  test.each([
    ["the first", requests, errors],
    ["the second", errors, requests],
  ])("are joined even if stream time jumps past their retention time in %s of two streams", async (_, early, late) => {
    const program = testProgram(requestCounts.join(errorCounts, (all, failed) => `${failed} of ${all}`).to("failed"));
    for (const to of [requests, errors]) await program.send(to, 1, { key: "shop", timestamp: 1_000 });
    await program.send(early, 1, { key: "shop", timestamp: 100 * HOUR_MS });
    await program.send(late, 1, { key: "shop", timestamp: 100 * HOUR_MS + 1 });
    expect(program.received("failed")).toMatchObject([{ key: { start: 0 }, value: "1 of 1" }]);
  });

  test("match a reference join, however far apart the records are", { tags: "slow" }, async () => {
    const record = fc.record({ isError: fc.boolean(), passedMs: fc.oneof(fc.nat(50_000), fc.nat(3 * HOUR_MS)) });
    await fc.assert(
      fc.property(fc.array(record, { maxLength: 40 }), async (records) => {
        const program = testProgram(requestCounts.outerJoin(errorCounts, (all, failed) => [all ?? 0, failed ?? 0]).to("both"));
        const expected = new Map<number, [number, number]>();
        let timestamp = 0;
        for (const { isError, passedMs } of records) {
          timestamp += passedMs;
          await program.send(isError ? errors : requests, 1, { key: "shop", timestamp });
          const start = timestamp - (timestamp % 60_000);
          const [all, failed] = expected.get(start) ?? [0, 0];
          expected.set(start, isError ? [all, failed + 1] : [all + 1, failed]);
        }
        await program.advance("10h");
        expect(latest(program.received("both"))).toEqual(expected);
        expect(program.dropped).toEqual({});
      }),
      { numRuns: 100 },
    );
  });

  test("do not wait for a stream without records", async () => {
    const program = testProgram(requestCounts.join(errorCounts, (all, failed) => `${failed} of ${all}`));
    await program.send(requests, 1, { key: "shop", timestamp: 1_000 });
    for (const hours of [10, 20]) await program.send(requests, 1, { key: "shop", timestamp: hours * HOUR_MS });
    expect(program.get(requestCounts, { key: "shop", start: 0, end: 60_000 })).toBe(null);
  });
});

test("records that are larger than a page of the store find their partners", async () => {
  const [scans, checks] = [stream("scans", json<string>()), stream("checks", json<number>())];
  const program = testProgram(scans.join(checks, (scan, check) => `${scan[0]} ${check}`, { within: "1m", grace: 0 }).to("out"));
  for (const letter of ["a", "b"]) await program.send(scans, letter.repeat(100_001), { key: "k", timestamp: 1_000 });
  await program.send(checks, 1, { key: "k", timestamp: 2_000 });
  expect(program.received("out").map(({ value }) => value)).toEqual(["a 1", "b 1"]);
});
