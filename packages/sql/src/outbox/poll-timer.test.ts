import { ManualClock } from "@ottla/runtime";
import { expect, test } from "vitest";
import { PollTimer } from "./poll-timer.ts";

function relay() {
  const clock = new ManualClock();
  const listeners = new Set<() => void>();
  const timer = new PollTimer(clock, 50, listeners);
  const stop = new AbortController();
  /** Polls once for each number of rows, and returns how long it has waited after each. */
  async function waitsAfter(rowCounts: readonly number[], duringPoll = (): void => {}): Promise<number[]> {
    const waits = [];
    for (const rows of rowCounts) {
      const startMs = clock.monotonicMs();
      timer.onPoll();
      duringPoll();
      await clock.run(timer.wait(rows, stop.signal));
      waits.push(clock.monotonicMs() - startMs);
    }
    return waits;
  }
  return { clock, stop, waitsAfter, send: () => listeners.forEach((listener) => listener()) };
}

test("an idle relay doubles its waits up to the interval, and starts over after a row", async () => {
  expect(await relay().waitsAfter([0, 0, 0, 0, 0, 1, 0, 0])).toEqual([8, 16, 32, 50, 50, 0, 8, 16]);
});

test("the relay waits for more rows only after a batch of 4 to 99 rows", async () => {
  expect(await relay().waitsAfter([3, 4, 99, 100])).toEqual([0, 15, 15, 0]);
});

test("a send ends the wait, and the next polls soon look for its commit", async () => {
  const { clock, send, waitsAfter } = relay();
  clock.after(3, send);
  expect(await waitsAfter([0, 0, 0])).toEqual([3, 1, 2]);
});

test("a send during a poll is not missed", async () => {
  const { send, waitsAfter } = relay();
  expect(await waitsAfter([0], send)).toEqual([0]);
});

test("a relay that is stopped does not wait", async () => {
  const { clock, stop, waitsAfter } = relay();
  clock.after(3, () => stop.abort());
  expect(await waitsAfter([0, 0])).toEqual([3, 0]);
});
