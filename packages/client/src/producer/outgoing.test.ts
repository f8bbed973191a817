import { limits } from "@ottla/protocol";
import { expect, test } from "vitest";
import type { ReceivedRecord } from "../records.ts";
import { serializeRecord } from "./outgoing.ts";

const NOW_MS = Date.UTC(2026, 0, 1);
const DAY_MS = 86_400_000;

test("a delay or a time in seconds is refused as deliverAt, because the record would be delivered at once", () => {
  for (const deliverAt of [60_000, 30 * DAY_MS, NOW_MS / 1_000 + 3_600])
    expect(() => serializeRecord("jobs", { value: "a", deliverAt }, NOW_MS)).toThrow(
      expect.objectContaining({ name: "OptionError", option: "deliverAt" }),
    );
});

test("deliverAt accepts a time in the past, and a small timestamp if the clock begins at 0", () => {
  for (const [deliverAt, nowMs] of [
    [0, NOW_MS],
    [NOW_MS - 365 * DAY_MS, NOW_MS],
    [60_000, 0],
  ] as const)
    expect(serializeRecord("jobs", { value: "a", deliverAt }, nowMs).headers).toHaveLength(1);
});

test("a Date is taken as deliverAt, unless it is invalid", () => {
  const at = (deliverAt: number | Date): unknown => serializeRecord("jobs", { value: "a", deliverAt }, NOW_MS).headers;
  expect(at(new Date(NOW_MS + DAY_MS))).toEqual(at(NOW_MS + DAY_MS));
  expect(() => at(new Date("tomorrow"))).toThrow(expect.objectContaining({ name: "OptionError", option: "deliverAt" }));
});

test("a record with more headers than brokers accept is rejected before it joins a batch", () => {
  const withHeaders = (length: number) =>
    serializeRecord("t", { value: "a", headers: Array.from({ length }, () => ["h", null] as const) }, NOW_MS);
  expect(withHeaders(limits.recordHeaders).headers).toHaveLength(limits.recordHeaders);
  expect(() => withHeaders(limits.recordHeaders + 1)).toThrow(
    expect.objectContaining({ error: "INVALID_RECORD", outcome: "not-appended" }),
  );
});

test("the headers of a consumed record are sent as they are, with repeated names, nulls and bytes", () => {
  const headers: ReceivedRecord["headers"] = [
    { key: "hop", value: Buffer.from([0xff, 0]) },
    { key: "hop", value: null },
    { key: "", value: Buffer.alloc(0) },
  ];
  expect(serializeRecord("t", { value: "a", headers }, NOW_MS).headers).toEqual(headers);
});

test("deliverAt replaces the delivery time in the headers of a consumed job", () => {
  const job = serializeRecord("jobs", { value: "a", deliverAt: NOW_MS }, NOW_MS);
  const again = serializeRecord("jobs", { value: "a", headers: job.headers, deliverAt: NOW_MS + DAY_MS }, NOW_MS);
  expect(again.headers).toEqual(serializeRecord("jobs", { value: "a", deliverAt: NOW_MS + DAY_MS }, NOW_MS).headers);
});
