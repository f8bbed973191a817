import { expect, test } from "vitest";
import { FetchSize, newSlowClients } from "./fetch-size.ts";

const MAX_BYTES = 8 << 20;

interface Link {
  readonly bytesPerSecond: number;
  readonly roundTripMs: number;
  /** How much of a response the operating system and proxies take immediately. */
  readonly bufferBytes?: number;
}

const newSize = () => new FetchSize(newSlowClients(), () => "client");

/** Fetches a backlog, one response after the other. */
function consume(size: FetchSize, count: number, { bytesPerSecond, roundTripMs, bufferBytes = 0 }: Link) {
  const responses = Array.from({ length: count }, () => {
    const bytes = Math.min(MAX_BYTES, size.limitBytes);
    size.onWriteEnded(bytes, (1000 * Math.max(0, bytes - bufferBytes)) / bytesPerSecond);
    return { bytes, ms: roundTripMs + (1000 * bytes) / bytesPerSecond };
  });
  const sum = (key: "bytes" | "ms"): number => responses.reduce((total, each) => total + each[key], 0);
  return {
    lastBytes: responses.at(-1)?.bytes,
    slowestMs: Math.max(...responses.map(({ ms }) => ms)),
    linkShare: (1000 * sum("bytes")) / sum("ms") / bytesPerSecond,
  };
}

test.each([
  { bytesPerSecond: 10e6, roundTripMs: 80 },
  { bytesPerSecond: 1e6, roundTripMs: 300 },
  { bytesPerSecond: 100e3, roundTripMs: 600 },
  { bytesPerSecond: 100e3 / 12, roundTripMs: 600 },
])("after the first response, a link of $bytesPerSecond bytes a second is well used, and no response takes 30 s", (link) => {
  // The buffers hold what the link carries in up to ten seconds.
  for (const bufferBytes of [0, 2 * link.bytesPerSecond, 10 * link.bytesPerSecond]) {
    const size = newSize();
    consume(size, 1, { ...link, bufferBytes });
    const { slowestMs, linkShare } = consume(size, 30, { ...link, bufferBytes });
    expect(slowestMs).toBeLessThan(25_000);
    expect(linkShare).toBeGreaterThan(0.75);
  }
});

test("responses shrink when the link becomes slow, and grow again when it recovers", () => {
  const size = newSize();
  expect(consume(size, 10, { bytesPerSecond: 1e9, roundTripMs: 0 }).lastBytes).toBe(MAX_BYTES);
  expect(consume(size, 2, { bytesPerSecond: 100e3, roundTripMs: 600 }).lastBytes).toBeLessThan(300_000);
  expect(consume(size, 7, { bytesPerSecond: 1e9, roundTripMs: 0 }).lastBytes).toBe(MAX_BYTES);
});

test("a small response that leaves quickly does not lower the limit", () => {
  const size = newSize();
  consume(size, 2, { bytesPerSecond: 1e6, roundTripMs: 300 });
  const { limitBytes } = size;
  size.onWriteEnded(100, 0);
  expect(size.limitBytes).toBe(limitBytes);
});
