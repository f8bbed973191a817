import { memoryHost } from "@ottla/host";
import { readBatchHeader } from "@ottla/protocol";
import { expect, test } from "vitest";
import { batchOf } from "../partition.test.kit.ts";
import { RefusedBatches } from "./refused-batches.ts";

const host = memoryHost();
const batch = (producerId: number, sequence: number, epoch = 0): Uint8Array => batchOf(host, { producerId, sequence, epoch });

/** Whether this batch has to wait for one that was refused. */
function waits(refused: RefusedBatches, bytes: Uint8Array, topic = "orders"): boolean {
  return refused.lookupFor(topic, 0)(readBatchHeader(bytes)) !== null;
}

test("only the earliest refused batch may be appended first", () => {
  const refused = new RefusedBatches(host.clock);
  for (const sequence of [6, 5, 7]) refused.add("orders", 0, batch(1, sequence));
  expect([4, 5, 6, 7, 8].map((sequence) => waits(refused, batch(1, sequence)))).toEqual([false, false, true, true, true]);
  expect(waits(refused, batch(2, 6))).toBe(false);
  refused.onAccepted("orders", 0, batch(1, 5));
  expect(waits(refused, batch(1, 6))).toBe(false);
});

test("sequence 0 follows the largest sequence", () => {
  const refused = new RefusedBatches(host.clock);
  refused.add("orders", 0, batch(1, 2 ** 31 - 1));
  expect(waits(refused, batch(1, 0))).toBe(true);
});

test("a newer epoch does not wait for refused batches of an older one, but an older epoch waits for those of a newer one", () => {
  const refused = new RefusedBatches(host.clock);
  refused.add("orders", 0, batch(1, 5, 2));
  expect(waits(refused, batch(1, 6, 3))).toBe(false);
  expect(waits(refused, batch(1, 4, 1))).toBe(true);
});

test("beyond the limit, the topic whose first refused batch is the oldest is forgotten", () => {
  const refused = new RefusedBatches(host.clock, 3);
  for (const topic of ["old", "orders"]) for (const producerId of [1, 2]) refused.add(topic, 0, batch(producerId, 0));
  expect([waits(refused, batch(1, 1), "old"), waits(refused, batch(2, 1), "orders")]).toEqual([false, true]);
});

test("batches without a producer id, and bytes that are no batch, are not remembered", () => {
  const refused = new RefusedBatches(host.clock);
  for (const bytes of [new Uint8Array(0), new Uint8Array(100), batchOf(host)]) refused.add("orders", 0, bytes);
  expect(waits(refused, batch(0, 9))).toBe(false);
});
