import { delay, silentLogger } from "@ottla/runtime";
import { describe, expect, test } from "vitest";
import { ClosedError, OptionError } from "../errors.ts";
import type { ConsumerRecord } from "../records.ts";
import { failure } from "../testing/failure.test.kit.ts";
import { FakeCluster } from "../testing/fake-cluster.test.kit.ts";
import { fill, numbers, read } from "./consumer.test.kit.ts";
import type { Consumer } from "./consumer.ts";

describe("a topic", () => {
  test("that does not exist yet is waited for and read from its beginning; its name is logged at once, and again after a minute", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("there");
    await fill(cluster, "there", ["old"]);
    const logged: string[] = [];
    const client = cluster.client({ logger: { ...silentLogger, error: (_, message) => void logged.push(message) } });
    const values: string[] = [];
    const running = client
      .consumer({ assign: ["late", "there"], count: 2 })
      .run({ eachRecord: ({ value }) => void values.push(String(value)) });
    await cluster.run(delay(cluster.clock, 30_000));
    const expected = 'the consumer waits for topic "late", which does not exist: check the name, or create it';
    expect(logged).toEqual([expected]);
    await cluster.run(delay(cluster.clock, 40_000));
    expect(logged).toEqual([expected, expected]);
    cluster.addTopic("late");
    await fill(cluster, "late", ["a", "b"]);
    await cluster.run(running);
    expect(values).toEqual(["a", "b"]);
  });

  test("that does not exist yet is no longer waited for once the consumer closes", async () => {
    await using cluster = await FakeCluster.start();
    const consumer = cluster.client({ logger: silentLogger }).consumer({ assign: ["late"] });
    const running = consumer.run({ eachRecord: () => {} });
    await cluster.run(delay(cluster.clock, 5_000));
    await cluster.run(consumer.close());
    await cluster.run(running);
  });

  test("that does not exist is an error at once for a consumer with until: end", async () => {
    await using cluster = await FakeCluster.start();
    const error = await failure(
      cluster,
      cluster
        .client()
        .consumer({ assign: ["oders"], until: "end" })
        .run({ eachRecord: () => {} }),
    );
    expect(error).toMatchObject({ error: "UNKNOWN_TOPIC_OR_PARTITION", topic: "oders" });
  });

  test("that is deleted while it is read ends the reader with an error", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    await fill(cluster, "t", ["a"]);
    const consumer = cluster.client().consumer({ assign: ["t"], offsetReset: "earliest" });
    expect(await read(cluster, consumer, 1)).toEqual(["a"]);
    cluster.topics.delete("t");
    expect((await failure(cluster, consumer.run({ eachRecord: () => {} }))).message).toBe(
      'Cannot go on consuming "t": topic "t" was deleted',
    );
  });

  test("that is deleted and created again is not mistaken for the old one", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    await fill(cluster, "t", ["a"]);
    const consumer = cluster.client().consumer({ assign: ["t"], offsetReset: "earliest" });
    expect(await read(cluster, consumer, 1)).toEqual(["a"]);
    cluster.topics.delete("t");
    cluster.addTopic("t");
    expect((await failure(cluster, consumer.run({ eachRecord: () => {} }))).message).toContain("was deleted and created again");
  });

  test("that no broker can describe is an error that names the brokers that were tried", async () => {
    await using cluster = await FakeCluster.start();
    const consumer = cluster.client({ bootstrap: "broker5:9093", requestTimeoutMs: 2_000 }).consumer({ assign: ["t"] });
    expect((await failure(cluster, consumer.run({ eachRecord: () => {} }))).message).toMatch(
      /^Cannot start to consume within 2000 ms \(requestTimeoutMs\): Cannot connect to broker5:9093/,
    );
  });
});

describe("a consumer", () => {
  test("ends on close, on the client's close and on its signal, and leaves nothing running", async () => {
    const ways: ((consumer: Consumer<ConsumerRecord>, client: { close(): Promise<void> }, controller: AbortController) => unknown)[] = [
      (consumer) => consumer.close(),
      (_, client) => client.close(),
      (_consumer, _client, controller) => controller.abort(),
    ];
    for (const way of ways) {
      await using cluster = await FakeCluster.start();
      cluster.addTopic("t");
      const client = cluster.client();
      const controller = new AbortController();
      const consumer = client.consumer({ assign: ["t"], group: "g", signal: controller.signal });
      cluster.clock.after(5_000, () => void way(consumer, client, controller));
      expect(await read(cluster, consumer)).toEqual([]);
      await cluster.run(client.close());
      const { calls } = cluster;
      const callsThen = calls.length;
      await cluster.clock.advance(600_000);
      expect(calls.length).toBe(callsThen);
      if (controller.signal.aborted) expect(await read(cluster, consumer)).toEqual([]);
      else expect(() => consumer[Symbol.asyncIterator]()).toThrow(ClosedError);
    }
  });

  test("ends immediately if its signal aborted before reading began", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    await fill(cluster, "t", numbers(4));
    const consumer = cluster.client().consumer({ assign: ["t"], group: "g", offsetReset: "earliest", signal: AbortSignal.abort() });
    expect(await read(cluster, consumer)).toEqual([]);
    const seen: unknown[] = [];
    await cluster.run(consumer.run({ eachRecord: (record) => void seen.push(record) }));
    expect(seen).toEqual([]);
  });

  test.each<[string, (consumer: Consumer<ConsumerRecord>) => Promise<void>]>([
    ["run", (consumer) => consumer.run({ eachRecord: () => {} })],
    ["runExactlyOnce", (consumer) => consumer.runExactlyOnce({ eachRecord: () => {} })],
  ])("logs an error if it is closed early because the application did not await %s", async (_, run) => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    const errors: string[] = [];
    const client = cluster.client({ logger: { ...silentLogger, error: (_, message) => void errors.push(message) } });
    const program = async (): Promise<void> => {
      await using consumer = client.consumer({ assign: ["t"], group: "g" });
      void run(consumer);
    };
    await cluster.run(program());
    expect(errors).toEqual([
      "the consumer was closed before it had begun to read. If that was not intended, await run or runExactlyOnce, or finish the for await loop, before closing it",
    ]);
  });

  test("stops run when the run's signal aborts, and continues with the next run", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    await fill(cluster, "t", numbers(4));
    const consumer = cluster.client().consumer({ assign: ["t"], offsetReset: "earliest" });
    const controller = new AbortController();
    const seen: number[] = [];
    cluster.clock.after(1_000, () => controller.abort());
    await cluster.run(consumer.run({ signal: controller.signal, eachRecord: ({ offset }) => void seen.push(offset) }));
    expect(seen).toEqual([0, 1, 2, 3]);
    await fill(cluster, "t", ["4"]);
    expect(await read(cluster, consumer, 1)).toEqual(["4"]);
  });

  test.each([
    [{ assign: [] }, "Cannot consume without assign"],
    [{ assign: ["t", "t"] }, "Cannot use assign: it names t twice"],
    [{ assign: [0, 0].map((partition) => ({ topic: "t", partition })) }, "Cannot use assign: it names t-0 twice"],
    [{ assign: ["t"], autoCommit: true }, "Cannot use autoCommit: true without a group"],
    [{ assign: ["t"], offsetReset: "first" }, 'Cannot use offsetReset: "first": it must be one of "earliest", "latest", "none"'],
    [{ assign: ["t"], groop: "g" }, "Cannot use the consumer option groop: there is no such option; did you mean group?"],
  ])("refuses %o at once", async (options, message) => {
    await using cluster = await FakeCluster.start();
    expect(() => cluster.client().consumer(options as never)).toThrow(OptionError);
    expect(() => cluster.client().consumer(options as never)).toThrow(message);
  });
});
