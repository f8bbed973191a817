import { expect, test } from "vitest";
import { chooseTimeZone } from "../time-zone.ts";
import { parseQuery } from "./record-query.ts";
import { parseLine } from "./record-store.ts";
import { rangeText } from "./search-range.ts";

const records = [2000, 1000].map((timestamp) => parseLine(JSON.stringify({ timestamp })));

test.each([
  ["find=tea", null, null, "the whole topic"],
  ["partition=2", null, null, "all of partition 2"],
  ["find=tea", "o0", null, "the topic from 1970-01-01 00:00:01 UTC to the end"],
  ["from=beginning", null, "o0", "the topic from the beginning to 1970-01-01 00:00:02 UTC"],
  ["from=150&partition=0", "o0", null, "partition 0 from offset 150 to the end"],
  ["from=150&newer=o0", "o0", "o0", "the topic from 1970-01-01 00:00:01 UTC to 1970-01-01 00:00:02 UTC"],
  ["live=true", null, null, "the topic from the last 50 records of each partition on"],
  ["live=true&find=tea&from=-10m", null, null, "the topic from 10m ago on"],
  ["live=true&find=tea", "o0", null, "the topic from 1970-01-01 00:00:01 UTC to the end"],
])("%s, with the older page %s and the newer page %s, covers %s", (query, older, newer, range) => {
  chooseTimeZone("utc");
  expect(rangeText(parseQuery(new URLSearchParams(query)), { records, cursors: { older, newer } })).toBe(range);
});
