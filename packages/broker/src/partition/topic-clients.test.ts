import type { Topic } from "@ottla/metadata";
import { type Uuid, uuidFromBytes } from "@ottla/protocol";
import { expect, test } from "vitest";
import { TopicClients } from "./topic-clients.ts";

const idOf = (number: number): Uuid => uuidFromBytes(new Uint8Array(16).fill(number));
const orders = idOf(1);
const HOUR_MS = 3_600_000;
const newClients = (): TopicClients => new TopicClients({ topic: () => ({}) as Topic }, 0);

test("random client ids displace neither a steady client nor a nightly job", { tags: "slow" }, () => {
  const clients = newClients();
  clients.record(orders, "nightly", 0, 1, 1);
  for (let at = 0; at < 20_000; at++) {
    const nowMs = 10 * HOUR_MS + 10 * at;
    if (at % 100 === 0 && at < 15_000) clients.record(orders, "script-7", nowMs, 1, 1);
    clients.record(orders, `script-${at.toString(36)}x1`, nowMs, 1, 1);
  }
  const { byKey, omittedMs } = clients.of(orders)!;
  expect(byKey.size).toBeLessThanOrEqual(1000);
  expect([byKey.get("nightly")?.firstMs, byKey.get("script-7")?.firstMs]).toEqual([0, 10 * HOUR_MS]);
  expect(omittedMs).toBeGreaterThan(10 * HOUR_MS);
});

test("all topics together are bounded, and a deleted topic makes room", { tags: "slow" }, () => {
  const clients = newClients();
  const fill = (topic: number, count = 1000): number => {
    for (let at = 0; at < count; at++) clients.record(idOf(topic), `client-${at}`, HOUR_MS, 1, 1);
    return clients.of(idOf(topic))!.byKey.size;
  };
  for (let topic = 1; topic <= 20; topic++) fill(topic);
  expect(fill(21)).toBe(8);
  clients.forgetTopic(orders);
  expect([clients.of(orders), fill(22, 900)]).toEqual([undefined, 900]);
});

test("the rate follows a client's last minute", () => {
  const clients = newClients();
  for (let second = 0; second < 100; second++) clients.record(orders, "shop", second * 1000, 5, 500);
  const usage = clients.of(orders)!.byKey.get("shop")!;
  expect(usage.rates(100_000)).toEqual({ recordsPerMinute: 300, bytesPerMinute: 30_000 });
  expect(usage.rates(160_000)).toEqual({ recordsPerMinute: 0, bytesPerMinute: 0 });
});
