import { expect, test } from "vitest";
import { ORDERS, send, startAndCatchUp, withOrders } from "./mirror.test.kit.ts";
import type { Site, TwoClusters } from "./simulated/two-clusters.ts";

const MINUTE_MS = 60_000;
const WAIT_MS = 10 * MINUTE_MS;

/** Writes orders whose timestamps are this long ago. */
async function sendPast({ driver }: TwoClusters, { ottla }: Site, agesMs: readonly number[]): Promise<void> {
  await using producer = ottla.producer();
  const nowMs = driver.clock.wallMs();
  await producer.sendAll(
    "orders",
    agesMs.map((ageMs) => ({ value: "old", timestamp: nowMs - ageMs })),
  );
}

function every(pauseMs: number, count: number): number[] {
  return Array.from({ length: count }, (_, at) => (count - 1 - at) * pauseMs);
}

test.each([
  ["one order every 12 s", every(12_000, 20)],
  ["600 orders every 12 s", every(12_000, 4).flatMap((ageMs) => Array<number>(600).fill(ageMs))],
])("the finish waits for a shop that writes %s, each time with a new producer", { tags: "slow" }, (_, agesMs) =>
  withOrders({}, async (both, source, target) => {
    await startAndCatchUp(both);
    await sendPast(both, source, agesMs);
    const finishing = both.finish([], WAIT_MS, null);
    for (const order of ["a", "b", "c"]) {
      await both.pause(12_000);
      await send(source, [order]);
    }
    await finishing;
    expect(await target.read(ORDERS.topic)).toHaveLength(agesMs.length + 3);
  }),
);

test("the finish waits for a slow producer that shares its topic with a fast one", () =>
  withOrders({}, async (both, source, target) => {
    await startAndCatchUp(both);
    await sendPast(both, source, every(1_000, 60));
    await sendPast(both, source, every(20_000, 3));
    const finishing = both.finish([], WAIT_MS, null);
    await both.pause(20_000);
    await send(source, ["late"]);
    await finishing;
    expect(await target.read(ORDERS.topic)).toHaveLength(64);
  }));

test("the finish names a topic whose pauses are too long to wait for, and succeeds once that topic is finished alone", () =>
  withOrders({}, async (both, source) => {
    await sendPast(both, source, every(5 * MINUTE_MS, 10));
    await source.admin.createTopic({ name: "clicks", partitions: 3 });
    await send(source, ["click"], "clicks");
    await startAndCatchUp(both);
    await expect(both.finish([], WAIT_MS, null)).rejects.toThrow(/"orders": pauses of 300 s.*--topics orders --quiet-for/s);
    expect((await both.finish(["orders"])).topics).toEqual(["orders"]);
    expect((await both.finish([], WAIT_MS, null)).topics).toEqual(["clicks"]);
  }));

test.each([
  ["is busy", every(100, 1_000)],
  ["has paused once", [20 * MINUTE_MS, 1_000, 0]],
  ["has lost its slow producer", every(MINUTE_MS, 10).map((ageMs) => ageMs + 3 * MINUTE_MS)],
  ["gets a record a day", every(24 * 60 * MINUTE_MS, 5)],
  ["is empty", []],
])("the finish needs only a few quiet seconds for a topic that %s", (_, agesMs) =>
  withOrders({}, async (both, source) => {
    await sendPast(both, source, agesMs);
    await startAndCatchUp(both);
    expect((await both.finish([], 10_000, null)).topics).toEqual(["orders"]);
  }),
);
