import { EventEmitter } from "node:events";
import type { Http2Session } from "node:http2";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { Keepalive } from "./keepalive.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** A connection whose peer acknowledges the first ping, and then seems silent. */
function silentConnection(roundTripMs: number) {
  const handle = { bytesWritten: 1_000_000, writeQueueSize: 0 };
  let pings = 0;
  const connection = Object.assign(new EventEmitter(), {
    destroyed: false,
    socket: { bytesRead: 0, _handle: handle },
    ping: (acknowledge: (error: null, durationMs: number) => void) => void (pings++ === 0 && setTimeout(acknowledge, 0, null, roundTripMs)),
  });
  const options = { guessedRoundTripMs: 0, expectsReceipts: () => true, onTimeout() {} };
  const keepalive = new Keepalive(connection as unknown as Http2Session, options);
  const hasTimedOutAfter = (ms: number): boolean => (vi.advanceTimersByTime(ms), keepalive.hasTimedOut);
  return { handle, hasTimedOutAfter };
}

test("a silent peer nearby is dead within two seconds of a ping", () => {
  const { hasTimedOutAfter } = silentConnection(1);
  expect([hasTimedOutAfter(3_500), hasTimedOutAfter(500)]).toEqual([false, true]);
});

test("a distant peer gets time for a ping that waits in the link's queue, and is lost there", () => {
  const { hasTimedOutAfter } = silentConnection(600);
  expect([hasTimedOutAfter(9_000), hasTimedOutAfter(1_500)]).toEqual([false, true]);
});

test("a peer is not dead while a write that keeps Node.js from reading advances", () => {
  const { handle, hasTimedOutAfter } = silentConnection(1);
  for (handle.writeQueueSize = 900_000; handle.writeQueueSize > 100_000; handle.writeQueueSize -= 100_000)
    expect(hasTimedOutAfter(10_000)).toBe(false);
  expect(hasTimedOutAfter(35_000)).toBe(true);
});
