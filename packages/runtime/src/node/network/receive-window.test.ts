import { expect, test } from "vitest";
import { type GrowthBudget, ReceiveWindow } from "./receive-window.ts";

const MIB = 1 << 20;

/** Receives for ten seconds from a sender that sends half a window each round trip, or less if `bytesPerMs` limits it. */
function receive(roundTripMs: number, bytesPerMs: number, budget: GrowthBudget = { bytes: Infinity }) {
  let announcedBytes = MIB;
  const connection = {
    destroyed: false,
    closed: false,
    settings() {},
    setLocalWindowSize: (bytes: number) => void (announcedBytes = bytes),
  };
  const window = new ReceiveWindow(connection, MIB, budget);
  for (let nowMs = 0; nowMs < 10_000; nowMs++)
    window.onReceived(Math.min(bytesPerMs, announcedBytes / 2 / roundTripMs), nowMs, { roundTripMs });
  return { window, announcedBytes };
}

test.each([
  ["grows up to its maximum on a long, fast link", 80, Infinity, 8 * MIB],
  ["grows only as far as the bandwidth needs", 80, 10_000, 4 * MIB],
  ["stays small on a slow link", 600, 100, MIB],
  ["stays small on a short link", 1, Infinity, MIB],
])("the receive window %s", (_title, roundTripMs, bytesPerMs, expectedBytes) => {
  expect(receive(roundTripMs, bytesPerMs).announcedBytes).toBe(expectedBytes);
});

test("the windows of a listener share a budget, and a closed connection returns its part", () => {
  const budget = { bytes: 8 * MIB };
  const first = receive(80, Infinity, budget);
  expect([first.announcedBytes, receive(80, Infinity, budget).announcedBytes]).toEqual([8 * MIB, 2 * MIB]);
  first.window.release();
  expect(receive(80, Infinity, budget).announcedBytes).toBe(8 * MIB);
});
