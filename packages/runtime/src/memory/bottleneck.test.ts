import { expect, test } from "vitest";
import { stallDeadline } from "../deadline.ts";
import type { Session } from "../network.ts";
import { ManualClock } from "./manual-clock.ts";
import { MemoryNetwork } from "./memory-network.ts";

/** Two machines with a link of 100 kB/s and 300 ms in each direction. */
async function edgeLink() {
  const clock = new ManualClock();
  const near = new MemoryNetwork(clock, "near");
  const far = new MemoryNetwork(clock, "far", near.registry);
  for (const network of [near, far]) network.setFault({ delayMs: 300, bytesPerSecond: 100_000, queueBytes: 10_000 });
  const arrivals: { bytes: number; atMs: number }[] = [];
  const read = async (session: Session) => {
    for await (const { length } of session.frames) arrivals.push({ bytes: length, atMs: clock.monotonicMs() });
  };
  const service = { name: "sink", accept: (session: Session) => (void read(session), {}) };
  const { address } = await far.listen({ host: "far", port: 1 }, [service], { maxFrameBytes: Infinity, maxSessions: 10 });
  const dial = async (lane: string) => {
    const dialled = near.dial(address, "sink", { attributes: {}, maxFrameBytes: Infinity, signal: new AbortController().signal, lane });
    await clock.advance(1000);
    return dialled;
  };
  return { clock, near, arrivals, dial };
}

test("a small message waits behind bulk data of its own lane, but only for the link's queue in another lane", async () => {
  const { clock, arrivals, dial } = await edgeLink();
  const [bulk, sameLane, otherLane] = [await dial("bulk"), await dial("bulk"), await dial("heartbeats")];
  const startMs = clock.monotonicMs();
  await Promise.all([bulk.send([new Uint8Array(500_000)]), sameLane.send([new Uint8Array(1)]), otherLane.send([new Uint8Array(2)])]);
  await clock.advance(10_000);
  expect(arrivals.map(({ bytes, atMs }) => [bytes, Math.round((atMs - startMs) / 100) * 100])).toEqual([
    [2, 400],
    [500_000, 5300],
    [1, 5300],
  ]);
});

test("a stall deadline outlasts a long upload, and expires when the link stops", async () => {
  const { clock, near, dial } = await edgeLink();
  const session = await dial("");
  const limit = stallDeadline(clock, 1000, "The upload");
  limit.watch(session.traffic);
  await session.send([new Uint8Array(5_000_000)]);
  await clock.advance(30_000);
  expect(limit.signal.aborted).toBe(false);
  near.setFault({ delayMs: 300, stalled: true });
  await clock.advance(3000);
  expect(limit.signal.reason).toMatchObject({ name: "TimeoutError", message: "The upload made no progress for 1000 ms" });
});
