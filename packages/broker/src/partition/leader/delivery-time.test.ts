import { expect, test } from "vitest";
import { checkDeliveryTime } from "./delivery-time.ts";

const NOW_MS = 10_000;
const deleting = { cleanupPolicy: ["delete"], retentionMs: 1_000, hasDefaultRetention: false } as const;

test.each([
  ["its timestamp", 9_500, -1, 10_500],
  ["the append time, if the broker sets that", 9_500, NOW_MS, 11_000],
  ["now, if it has no timestamp", -1, -1, 11_000],
])("the retention of a delayed job counts from %s", (_, latest, appendTimeMs, expiresMs) => {
  const check = (latestDeliverAtMs: number) => () => checkDeliveryTime({ latest, latestDeliverAtMs }, appendTimeMs, deleting, NOW_MS);
  expect(check(expiresMs - 1)).not.toThrow();
  expect(check(expiresMs)).toThrow(expect.objectContaining({ error: "INVALID_TIMESTAMP", notAppended: true }));
});

test("a job that is due already is accepted, however old, and so is any job in a topic that is only compacted", () => {
  expect(() => checkDeliveryTime({ latest: 0, latestDeliverAtMs: NOW_MS }, -1, deleting, NOW_MS)).not.toThrow();
  const compacted = { ...deleting, cleanupPolicy: ["compact"] } as const;
  expect(() => checkDeliveryTime({ latest: NOW_MS, latestDeliverAtMs: 1e14 }, -1, compacted, NOW_MS)).not.toThrow();
});
