import { expect, test } from "vitest";
import { FetchSize } from "./fetch-size.ts";

const MAX_BYTES = 8 << 20;

interface Consumer {
  readonly bytesPerSecond: number;
  /** The round trip, and the consumer's own time for a response of any size. */
  readonly fixedMs: number;
  /** How much of a response the operating system and proxies take immediately. */
  readonly bufferBytes?: number;
  readonly batchBytes?: number;
}

/** Fetches a backlog, one response after the other. */
function consume(size: FetchSize, count: number, { bytesPerSecond, fixedMs, bufferBytes = 0, batchBytes = 1000 }: Consumer) {
  const responses = Array.from({ length: count }, () => {
    const bytes = Math.max(1, Math.floor(Math.min(MAX_BYTES, size.limitBytes) / batchBytes)) * batchBytes;
    const ms = fixedMs + (1000 * bytes) / bytesPerSecond;
    size.onResponse(bytes, 0)?.((1000 * Math.max(0, bytes - bufferBytes)) / bytesPerSecond);
    size.onFetch(ms);
    return { bytes, ms };
  });
  const sum = (key: "bytes" | "ms"): number => responses.reduce((total, each) => total + each[key], 0);
  return {
    lastBytes: responses.at(-1)?.bytes,
    slowestMs: Math.max(...responses.map(({ ms }) => ms)),
    linkShare: (1000 * sum("bytes")) / sum("ms") / bytesPerSecond,
  };
}

test("a fast consumer gets the largest response with its fifth fetch", () => {
  expect(consume(new FetchSize(), 5, { bytesPerSecond: 1e9, fixedMs: 0 }).lastBytes).toBeGreaterThan(8e6);
});

test.each([
  { bytesPerSecond: 10e6, fixedMs: 80 },
  { bytesPerSecond: 1e6, fixedMs: 300 },
  { bytesPerSecond: 100e3, fixedMs: 600 },
  { bytesPerSecond: 100e3 / 12, fixedMs: 600 },
])("a link of $bytesPerSecond bytes a second is well used, and no response takes 30 s, whether or not buffers hide the link", (link) => {
  for (const bufferBytes of [0, 200_000, 10e6]) {
    const { slowestMs, linkShare } = consume(new FetchSize(), 30, { ...link, bufferBytes });
    expect(slowestMs).toBeLessThan(25_000);
    expect(linkShare).toBeGreaterThan(0.75);
  }
});

test.each([2000, 10_000, 60_000])("a consumer that spends %i ms on each response gets the largest responses", (fixedMs) => {
  for (const batchBytes of [1000, 100_000, 1e6])
    expect(consume(new FetchSize(), 10, { bytesPerSecond: 1e9, fixedMs, batchBytes }).lastBytes).toBeGreaterThanOrEqual(8e6);
});

test("responses shrink when the link becomes slow, and grow again when it recovers", () => {
  for (const bufferBytes of [0, 10e6]) {
    const size = new FetchSize();
    consume(size, 10, { bytesPerSecond: 1e9, fixedMs: 0 });
    expect(consume(size, 7, { bytesPerSecond: 100e3, fixedMs: 600, bufferBytes }).lastBytes).toBeLessThan(600_000);
    expect(consume(size, 4, { bytesPerSecond: 1e9, fixedMs: 0 }).lastBytes).toBeGreaterThan(8e6);
  }
});

test("a consumer that pauses once keeps large responses", () => {
  const size = new FetchSize();
  consume(size, 10, { bytesPerSecond: 1e9, fixedMs: 0 });
  consume(size, 1, { bytesPerSecond: 1e9, fixedMs: 600_000 });
  expect(size.limitBytes).toBeGreaterThan(4e6);
});
