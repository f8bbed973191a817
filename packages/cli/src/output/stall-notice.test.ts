import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { describeUnresponsiveBrokers, StallNotice } from "./stall-notice.ts";

let printed: string[];
const terminal = { interactive: false, write: async () => {}, error: (text: string) => void printed.push(text) };
const reason = async (): Promise<string> => "2 of 3 brokers do not answer";

beforeEach(() => {
  printed = [];
  vi.useFakeTimers();
});
afterEach(() => void vi.useRealTimers());

test("when acknowledgements stall for seconds, one notice gives the reason and another reports the recovery", async () => {
  using notice = new StallNotice(terminal, "orders", reason, () => 0);
  notice.begin();
  notice.begin();
  await vi.advanceTimersByTimeAsync(2_500);
  expect(printed).toEqual([]);
  await vi.advanceTimersByTimeAsync(20_000);
  expect(printed).toEqual(["Records sent to orders are not being acknowledged; still trying. 2 of 3 brokers do not answer\n"]);
  notice.end("acknowledged");
  notice.end("acknowledged");
  expect(printed.slice(1)).toEqual(["Records are acknowledged again\n"]);
});

test("an input that pauses, and records that are acknowledged slowly, are not reported", async () => {
  using notice = new StallNotice(terminal, "orders", reason, () => 0);
  await vi.advanceTimersByTimeAsync(10_000);
  notice.begin();
  for (let n = 0; n < 10; n++) {
    notice.begin();
    await vi.advanceTimersByTimeAsync(2_000);
    notice.end("acknowledged");
  }
  expect(printed).toEqual([]);
});

test("a distant broker gets the time to connect and log in before it is reported", async () => {
  using notice = new StallNotice(terminal, "orders", reason, () => 600);
  notice.begin();
  await vi.advanceTimersByTimeAsync(9_500);
  expect(printed).toEqual([]);
  await vi.advanceTimersByTimeAsync(1_000);
  expect(printed).toHaveLength(1);
});

test("the reason names the brokers that do not answer", async () => {
  const nodes = [1, 2, 3].map((nodeId) => ({ nodeId, host: "localhost", port: 9000 + nodeId, broker: true }));
  const admin = { describeCluster: async () => ({ nodes }), describeLogDirs: async () => [{ nodeId: 1 }] };
  expect(await describeUnresponsiveBrokers(admin as never, new AbortController().signal)).toBe(
    "2 of 3 brokers do not answer: 2 (localhost:9002), 3 (localhost:9003)",
  );
});
