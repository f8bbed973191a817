import * as fc from "fast-check";
import { expect, test } from "vitest";
import { EventQueue } from "./event-queue.ts";

test("events come in order of time, then in the order in which they were added, and cancelled ones never", async () => {
  const due = fc.record({ atMs: fc.integer({ min: 0, max: 9 }), cancelled: fc.boolean() });
  await fc.assert(
    fc.property(fc.array(due), (all) => {
      const queue = new EventQueue();
      for (const { atMs, cancelled } of all) queue.add(atMs, () => {}).cancelled = cancelled;
      const expected = all
        .map(({ atMs, cancelled }, sequence) => ({ atMs, cancelled, sequence }))
        .filter(({ atMs, cancelled }) => !cancelled && atMs <= 5)
        .sort((one, other) => one.atMs - other.atMs || one.sequence - other.sequence);
      const taken = expected.map(() => queue.next(5));
      expect(taken.map((event) => event?.sequence)).toEqual(expected.map(({ sequence }) => sequence));
      expect(queue.next(5)).toBeNull();
      expect(queue.idle).toBe(!all.some(({ atMs, cancelled }) => !cancelled && atMs > 5));
    }),
  );
});
