import { expect, test } from "vitest";
import { trendsOf } from "./growth.ts";

test.each<[string, string, (minute: number) => number]>([
  ["a plateau", "steady", () => 30],
  ["a long warm-up", "steady", (minute) => 10 + Math.min(minute, 60)],
  ["saw teeth", "steady", (minute) => 30 + (minute % 13)],
  ["a single step", "steady", (minute) => (minute < 80 ? 30 : 60)],
  ["rare peaks", "steady", (minute) => (minute % 10 === 0 ? 30 + minute : 30)],
  ["a slow rise", "grows", (minute) => 30 + minute / 40],
  ["a slow rise under saw teeth", "grows", (minute) => 30 + (minute % 10) + minute / 20],
  ["stairs", "grows", (minute) => 30 + Math.floor(minute / 25)],
])("a heap with %s: %s", (_, verdict, mibAt) => {
  const samples = Array.from({ length: 120 }, (__, minute) => ({ "node 1: heap bytes": mibAt(minute) * 2 ** 20 }));
  expect(trendsOf(samples)).toMatchObject([{ verdict }]);
});

test("a count that appears only after the start is judged too", () => {
  const samples = Array.from({ length: 30 }, (_, day) => (day < 5 ? {} : { "controllers: group records": day }));
  expect(trendsOf(samples)).toMatchObject([{ verdict: "grows" }]);
});

test.each([
  ["the swing of retention and compaction", "steady", 11],
  ["one partition that keeps a segment every 30 s, for 50 minutes", "grows", 25],
])("log files that rise by %s: %s", (_, verdict, perQuarter) => {
  const samples = Array.from({ length: 120 }, (__, at) => ({ "node 1: log files": 195 + perQuarter * Math.floor(at / 30) }));
  expect(trendsOf(samples)).toMatchObject([{ verdict }]);
});

test("a run that is too short does not pass", () => {
  expect(trendsOf([{ timers: 1 }, { timers: 1 }])).toMatchObject([{ verdict: "too few samples" }]);
});
