import { expect, onTestFinished, test } from "vitest";
import { chooseTimeZone } from "../time-zone.ts";
import { parseQuery } from "./record-query.ts";
import { parseLine } from "./record-store.ts";
import { rangeText } from "./search-range.ts";
import { startOf } from "./search-request.ts";

const records = [2000, 1000].map((timestamp) => parseLine(JSON.stringify({ timestamp })));

test.each([
  ["find=tea", null, null, "the whole topic"],
  ["partition=2", null, null, "all of partition 2"],
  ["find=tea", "o0", null, "the topic from 1970-01-01 00:00:01 UTC to the end"],
  ["from=beginning", null, "o0", "the topic from the beginning to 1970-01-01 00:00:02 UTC"],
  ["from=150&partition=0", "o0", null, "partition 0 from offset 150 to the end"],
  ["from=150&newer=o0", "o0", "o0", "the topic from 1970-01-01 00:00:01 UTC to 1970-01-01 00:00:02 UTC"],
  ["from=-1", "o0", null, "the topic from the last record of each partition to the end"],
  ["live=true", null, null, "the topic from the last 50 records of each partition on"],
  ["live=true&find=tea&from=-10m", null, null, "the topic from 10m ago on"],
  ["live=true&find=tea", "o0", null, "the topic from 1970-01-01 00:00:01 UTC to the end"],
])("%s, with the older page %s and the newer page %s, covers %s", (query, older, newer, range) => {
  chooseTimeZone("utc");
  onTestFinished(() => chooseTimeZone("local"));
  expect(rangeText(parseQuery(new URLSearchParams(query)), { records, cursors: { older, newer } })).toBe(range);
});

test.each([
  ["-10 min", null],
  ["-10", null],
  ["-1x", 'Cannot use "-1x" as a start: write -10m for ten minutes ago, or -10 for the last ten records of each partition.'],
  ["10m", 'Cannot use "10m" as a start: for that long ago, write -10m.'],
])("the start %j has the problem %j", (typed, problem) => expect(startOf(typed).problem).toBe(problem));
