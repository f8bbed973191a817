import { type Attempt, Ottla, type RetryOptions, UnrecoverableError } from "@ottla/client";
import { delay, silentLogger } from "@ottla/host";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { grpcCases, grpcTest } from "./protocol.test.kit.ts";
import { BOOTSTRAP, cluster as startCluster } from "./three-nodes.test.kit.ts";

const MINUTE_MS = 60_000;
const LONGEST_MS = 20 * 86_400_000;

let cluster: Awaited<ReturnType<typeof startCluster>>;
let client: Ottla;
let loggedErrors: number;

const run = <T>(promise: Promise<T>): Promise<T> => cluster.clock.run(promise);

beforeEach(async () => {
  cluster = await startCluster();
  loggedErrors = 0;
  client = new Ottla({ bootstrap: BOOTSTRAP, host: cluster.program, logger: { ...silentLogger, error: () => void loggedErrors++ } });
  await run(client.admin().createTopics(["jobs", "failed"].map((name) => ({ name, partitions: 1 }))));
  await run(client.producer().send("jobs", { value: "job" }));
});

afterEach(async () => {
  await run(client.close());
  await cluster[Symbol.asyncDispose]();
});

async function deadLetters(): Promise<{ attempts: string; error: string }[]> {
  const letters: { attempts: string; error: string }[] = [];
  await run(
    client.consumer({ assign: ["failed"], offsetReset: "earliest", until: "end" }).run({
      eachRecord: (letter) =>
        void letters.push({ attempts: String(letter.header("dead-letter.attempts")), error: String(letter.header("dead-letter.error")) }),
    }),
  );
  return letters;
}

interface Options {
  readonly retry?: RetryOptions;
  readonly timeoutMs?: number;
  readonly deadLetterTopic?: string;
  readonly eachRecord: (record: unknown, attempt: Attempt) => void | Promise<void>;
}

type Kind = [string, (options: Options) => Promise<void>];

describe.each<Kind>([
  ...grpcCases<Kind>(["a share consumer", async (options) => client.consumer({ shareGroup: "g", topics: ["jobs"] }).run(options)]),
  ["an ordinary consumer", (options) => client.consumer({ group: "g", topics: ["jobs"], offsetReset: "earliest" }).run(options)],
])("with %s", (_, start) => {
  /** The times between the attempts of a record that always fails with an error that has `retryAfterMs`. */
  async function backoffsOf(retry: RetryOptions, withinMs: number): Promise<number[]> {
    const times: number[] = [];
    void start({
      retry,
      deadLetterTopic: "failed",
      eachRecord() {
        times.push(cluster.clock.monotonicMs());
        throw Object.assign(new Error("busy"), { retryAfterMs: 70_000 });
      },
    });
    await cluster.clock.advance(withinMs);
    return times.slice(1).map((ms, index) => ms - (times[index] ?? Number.NaN));
  }

  test.each([
    ["this package", new UnrecoverableError("no such customer")],
    ["another copy of it", Object.assign(new Error("no such customer"), { name: "UnrecoverableError" })],
    ["a subclass with its own name", Object.assign(new UnrecoverableError("no such customer"), { name: "NoCustomerError" })],
  ])("an UnrecoverableError of %s makes a dead letter without further attempts", async (_, error) => {
    void start({
      retry: { attempts: 5 },
      deadLetterTopic: "failed",
      eachRecord: (_, { attempt }) => Promise.reject(attempt === 1 ? new Error("busy") : error),
    });
    await cluster.clock.advance(30_000);
    expect(await deadLetters()).toEqual([{ attempts: "2", error: "no such customer" }]);
  });

  test("timeoutMs aborts the signal and fails the attempt, even if the callback never ends", async () => {
    const signals: AbortSignal[] = [];
    void start({
      retry: { attempts: 2 },
      timeoutMs: 5_000,
      deadLetterTopic: "failed",
      eachRecord: (_, { signal }) => new Promise(() => void signals.push(signal)),
    });
    await cluster.clock.advance(4_900);
    expect(signals.map(({ aborted }) => aborted)).toEqual([false]);
    await cluster.clock.advance(15_000);
    expect(signals.map(({ reason }) => reason.name)).toEqual(["TimeoutError", "TimeoutError"]);
    expect(await deadLetters()).toMatchObject([{ attempts: "2" }]);
  });

  test("a callback that finishes within timeoutMs succeeds, and its signal never aborts", async () => {
    const signals: AbortSignal[] = [];
    void start({
      timeoutMs: 5_000,
      eachRecord(_, { signal }) {
        signals.push(signal);
        return delay(cluster.clock, 4_999);
      },
    });
    await cluster.clock.advance(20_000);
    expect(signals.map(({ aborted }) => aborted)).toEqual([false]);
  });

  test("the backoff doubles past a minute, up to maxBackoffMs", async () => {
    const backoffs = await backoffsOf({ attempts: 4, backoffMs: 50_000, maxBackoffMs: 130_000 }, 6 * MINUTE_MS);
    const shares = [50_000, 100_000, 130_000].map((expectedMs, index) => (backoffs[index] ?? 0) / expectedMs);
    // An ordinary consumer adds a jitter of 20 %.
    for (const share of shares) expect(Math.abs(share - 1)).toBeLessThan(0.21);
  });

  test("a function chooses the backoff from the attempt and the error", async () => {
    const backoffMs = (attempt: number, error: unknown): number => (attempt === 1 ? (error as { retryAfterMs: number }).retryAfterMs : -5);
    const backoffs = await backoffsOf({ attempts: 3, backoffMs }, 2 * MINUTE_MS);
    expect(backoffs.map((ms) => Math.floor(ms / 1_000))).toEqual([70, 0]);
  });

  test("a backoff function that fails is reported, and the default backoff applies", async () => {
    const backoffMs = (attempt: number): number => {
      if (attempt === 2) throw new Error("a bug");
      return Number.NaN;
    };
    const backoffs = await backoffsOf({ attempts: 3, backoffMs }, 10_000);
    expect(backoffs.map((ms) => Math.floor(ms / 1_000))).toEqual([1, 2]);
    expect(loggedErrors).toBeGreaterThanOrEqual(2);
  });

  test("a backoff function that returns -1, which ends the retries in BullMQ, is reported", async () => {
    const backoffs = await backoffsOf({ attempts: 2, backoffMs: () => -1 }, 10_000);
    expect(backoffs.map((ms) => Math.floor(ms / 1_000))).toEqual([1]);
    expect(loggedErrors).toBeGreaterThanOrEqual(1);
  });

  test("times are accepted up to 20 days", async () => {
    const eachRecord = (): void => {};
    for (const [option, options] of [
      ["timeoutMs", { timeoutMs: 0 }],
      ["timeoutMs", { timeoutMs: LONGEST_MS + 1 }],
      ["backoffMs", { retry: { attempts: 2, backoffMs: LONGEST_MS + 1 } }],
      ["maxBackoffMs", { retry: { attempts: 2, maxBackoffMs: LONGEST_MS + 1 } }],
    ] as const)
      await expect(start({ ...options, eachRecord })).rejects.toMatchObject({ name: "OptionError", option });
    const retry = { attempts: 2, backoffMs: LONGEST_MS, maxBackoffMs: LONGEST_MS };
    await run(start({ timeoutMs: LONGEST_MS, retry, eachRecord: () => client.close() }));
  });
});

grpcTest("a job that is rejected without a dead-letter topic is discarded, which is logged as an error", async () => {
  let calls = 0;
  void client.consumer({ shareGroup: "g", topics: ["jobs"] }).run({
    eachRecord() {
      calls++;
      throw new UnrecoverableError();
    },
  });
  await cluster.clock.advance(MINUTE_MS);
  expect({ calls, loggedErrors }).toEqual({ calls: 1, loggedErrors: 1 });
});

test("a callback of an ordinary consumer that does not declare a second parameter gets only the record", async () => {
  const counts: number[] = [];
  const consumer = client.consumer({ assign: ["jobs"], offsetReset: "earliest", until: "end" });
  await run(consumer.run({ eachRecord: (...all: unknown[]) => void counts.push(all.length) }));
  expect(counts).toEqual([1]);
});

describe.each(["consumer", "classic"] as const)(
  "the pattern of a %s group leaves out the consumer's own dead-letter topic",
  (groupProtocol) => {
    const deadLetterTopic = "jobs-failed";
    const member = { group: "g", topics: /^jobs/, groupProtocol };

    beforeEach(async () => {
      await run(client.admin().createTopic({ name: deadLetterTopic, partitions: 2 }));
      await run(client.producer().send(deadLetterTopic, { value: "earlier" }));
    });

    test.each([false, true])("if run names the topic (already joined: %s)", async (hasJoined) => {
      const seen: string[] = [];
      const eachRecord = ({ topic }: { topic: string }): void => {
        seen.push(topic);
        throw new UnrecoverableError("no");
      };
      const consumer = client.consumer({ ...member, until: "end" });
      if (hasJoined) await run(consumer.assignment());
      await run(consumer.run({ deadLetterTopic, eachRecord }));
      expect(seen).toEqual(["jobs"]);
      expect(await run(Array.fromAsync(client.consumer({ assign: [deadLetterTopic], until: "end" })))).toHaveLength(2);
    });

    test("of onDecodeError", async () => {
      const consumer = client.consumer({ ...member, onDecodeError: { deadLetterTopic } });
      expect(await run(consumer.assignment())).toEqual([{ topic: "jobs", partition: 0 }]);
    });
  },
);
