import { json } from "@ottla/client";
import { expect, test } from "vitest";
import { stream, testProgram, tumbling } from "../index.ts";
import { carriedSourceTime, withoutSourceTime, withSourceTime } from "./source-times.ts";

const events = stream("in", json<number>(), { time: (ms) => ms });

test("the header with the source time is not shown to functions or written to the output", async () => {
  const seen: unknown[] = [];
  const counts = events
    .groupBy(() => "all")
    .window(tumbling("1m", { grace: "1h" }))
    .aggregate(
      () => 0,
      (count, _, { headers }) => (seen.push(...headers), count + 1),
    );
  const program = testProgram(counts.to("out"));
  for (const ms of [90_000, 1_000]) await program.send(events, ms);
  expect(program.received("out").map(({ headers }) => headers)).toEqual([[], []]);
  expect(seen).toEqual([]);
});

test("a user's header with the same name passes an internal topic unchanged, and has no effect on time", () => {
  const headers = [{ key: "ottla.source-time", value: Buffer.from("9000") }];
  const sent = withSourceTime(headers, 5, 5);
  expect([withoutSourceTime(sent), carriedSourceTime({ headers: sent, timestamp: 5 })]).toEqual([headers, 5]);
});

test("a record that a filter removes advances its partition's time, unless it is far in the future", async () => {
  const counts = events
    .filter((ms) => ms < 100_000)
    .groupBy(() => "all")
    .window(tumbling("1m", { grace: 0 }))
    .count();
  const program = testProgram(counts.to("out"));
  for (const ms of [1_000, 8e15, 2_000]) await program.send(events, ms);
  expect(program.dropped).toEqual({});
  for (const ms of [500_000, 3_000]) await program.send(events, ms);
  expect(program.dropped).toEqual({ late: 1 });
});

test("a tombstone or a record without a valid time does not advance its partition's time", async () => {
  const counts = events
    .groupBy(() => "all")
    .window(tumbling("1m", { grace: 0, emit: "on-close" }))
    .count();
  const program = testProgram(counts.to("out"));
  for (const ms of [1_000, null, -1, 2_000, 60_000]) await program.send(events, ms, { timestamp: 3_600_000 });
  expect(program.received("out").map(({ value }) => value)).toEqual([2]);
});
