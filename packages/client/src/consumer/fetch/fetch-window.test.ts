import type { pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { FetchWindow } from "./fetch-window.ts";

const MAX_BYTES = 1 << 20;
const TURN_MS = 400;

/** Keeps the window full of fetches, whose responses the consumer sees one after the other, each `TURN_MS` after the previous one.
 * @returns the size of the last fetch */
function lastFetchBytes({ isThreadBusy }: { readonly isThreadBusy: boolean }): number {
  const limits = { minBytes: 1, maxBytes: MAX_BYTES, maxPartitionBytes: MAX_BYTES, maxGrownBytes: MAX_BYTES, prefetchBytes: 32 << 20 };
  const window = new FetchWindow(limits, false);
  const inFlight: Parameters<FetchWindow["onResponse"]>[0][] = [];
  let lastBytes = 0;
  for (let nowMs = 0; nowMs < 30 * TURN_MS; nowMs += TURN_MS) {
    const oldest = inFlight.shift();
    if (oldest !== undefined) {
      const response = { partitions: [{ records: new Uint8Array(oldest.maxBytes) }] } as unknown as pb.FetchResponse;
      window.onResponse(oldest, response, nowMs, isThreadBusy ? nowMs - oldest.sentMs : 0);
    }
    while (inFlight.length < 3 && window.hasRoom) {
      lastBytes = window.backlogSize({ fetches: 3, laggingPartitions: 8 }).maxBytes;
      inFlight.push({ transfer: window.begin(lastBytes, nowMs), maxBytes: lastBytes, sentMs: nowMs });
    }
  }
  return lastBytes;
}

test("a handler that blocks the thread gets full fetches, although a link with the same delays would get small ones", () => {
  expect(lastFetchBytes({ isThreadBusy: true })).toBe(MAX_BYTES);
  expect(lastFetchBytes({ isThreadBusy: false })).toBeLessThan(MAX_BYTES / 4);
});
