import { Ottla, type Producer, ProtocolError } from "@ottla/client";
import { afterAll, expect, test, vi } from "vitest";
import { bootstrap, createTopic, uniqueName, version } from "./rig/cluster.ts";

const ottla = new Ottla({ bootstrap, protocol: "kafka", logger: false });
afterAll(() => ottla.close());

/** The committed values of a topic, sorted. Kafka writes the markers of a transaction after it has confirmed the commit. */
async function expectValues(topic: string, expected: readonly string[]): Promise<void> {
  const read = async (): Promise<string[]> => {
    const values: string[] = [];
    await using consumer = ottla.consumer({ assign: [topic], until: "end" });
    for await (const { value } of consumer) values.push(String(value));
    return values.toSorted();
  };
  await vi.waitFor(async () => expect(await read()).toEqual(expected.toSorted()), { timeout: 90_000, interval: 100 });
}

async function commit(producer: Producer, topic: string, value: string): Promise<void> {
  await producer.transaction((tx) => tx.send(topic, { value }));
}

test("consumers get the records of committed transactions only", async () => {
  const topic = await createTopic("txn", 3);
  await using producer = ottla.producer({ transactionalId: uniqueName("txn") });
  const committed: string[] = [];
  for (let round = 0; round < 18; round++) {
    const records = [0, 1, 2].slice(round % 2).map((partition) => ({ partition, value: `${round}-${partition}` }));
    const isAborted = round % 6 >= 4;
    const done = producer.transaction(async (tx) => {
      const sent = tx.sendAll(topic, records);
      // Some are aborted while their first requests are under way.
      if (round % 6 !== 4) await sent;
      if (isAborted) throw new Error("changed my mind");
    });
    if (isAborted) await expect(done).rejects.toThrow("changed my mind");
    else committed.push(...(await done.then(() => records.map(({ value }) => value))));
  }
  await expectValues(topic, committed);
});

test.each(["open", "idle"])("a new instance fences one that is %s, and is not disturbed by it", async (state) => {
  const topic = await createTopic("txn-fenced");
  const transactionalId = uniqueName("txn");
  await using zombie = ottla.producer({ transactionalId });
  await using successor = ottla.producer({ transactionalId });
  await commit(zombie, topic, "first");
  const fenced = zombie.transaction(async (tx) => {
    if (state === "open") await tx.send(topic, { value: "open" });
    await commit(successor, topic, "second");
    await tx.send(topic, { value: "late" });
  });
  await expect(fenced).rejects.toMatchObject({ error: "PRODUCER_FENCED", outcome: "aborted" });
  await commit(successor, topic, "third");
  await expectValues(topic, ["first", "second", "third"]);
});

test("a transaction timeout above the brokers' limit is rejected with an error that says so", async () => {
  await using producer = ottla.producer({ transactionalId: uniqueName("txn"), transactionTimeoutMs: 86_400_000 });
  await expect(producer.transaction(() => {})).rejects.toThrow("transaction.max.timeout.ms");
});

test("runExactlyOnce continues after the last committed record", async () => {
  const [input, output] = await Promise.all([createTopic("txn-in", 2), createTopic("txn-out", 2)]);
  const values = Array.from({ length: 40 }, (_, index) => String(index));
  await using producer = ottla.producer();
  await producer.sendAll(
    input,
    values.map((value, index) => ({ value, partition: index % 2 })),
  );
  const group = uniqueName("txn");
  const copy = async (failAt: number): Promise<void> => {
    await using consumer = ottla.consumer({ group, assign: [input], offsetReset: "earliest", until: "end" });
    let count = 0;
    await consumer.runExactlyOnce({
      eachRecord: async ({ value }, tx) => {
        await tx.send(output, { value });
        if (++count === failAt) throw new Error("crash");
      },
    });
  };
  await expect(copy(25)).rejects.toThrow("crash");
  await copy(-1);
  await expectValues(output, values);
});

test("the group rejects the offsets of a member that was replaced, which aborts its transaction", async () => {
  const [input, output] = await Promise.all([createTopic("txn-in"), createTopic("txn-out")]);
  await using producer = ottla.producer({ transactionalId: uniqueName("txn") });
  await commit(producer, input, "input");
  const options = { group: uniqueName("txn"), topics: [input], groupProtocol: "classic", instanceId: "one", autoCommit: false } as const;
  await using zombie = ottla.consumer(options);
  await using successor = ottla.consumer(options);
  for await (const _ of zombie) break;
  const stale = producer.transaction(async (tx) => {
    await tx.send(output, { value: "stale" });
    await successor.assignment();
    await tx.commitOffsets(zombie, [{ topic: input, partition: 0, offset: 1 }]);
  });
  await expect(stale).rejects.toBeInstanceOf(ProtocolError);
  await commit(producer, output, "next");
  await expectValues(output, ["next"]);
  expect(await successor.committed()).toEqual([]);
});

const groupProtocols = version.startsWith("4.") ? (["classic", "consumer"] as const) : (["classic"] as const);

test.concurrent.for(groupProtocols)(
  "runExactlyOnce writes each result once while members of a %s group come and go",
  async (groupProtocol) => {
    const [input, output] = await Promise.all([createTopic("txn-in", 4), createTopic("txn-out", 2)]);
    const group = uniqueName("txn");
    const sent: string[] = [];
    await using producer = ottla.producer();
    const join = () => {
      const consumer = ottla.consumer({
        group,
        topics: [input],
        groupProtocol,
        ...(groupProtocol === "classic" && { sessionTimeoutMs: 6_000 }),
      });
      const member = { processed: 0, close: () => consumer.close().then(() => running) };
      const running = consumer.runExactlyOnce({
        // Each transaction waits for its sends, so that one is nearly always open when the group rebalances.
        eachRecord: async ({ value }, tx) => {
          await tx.send(output, { value });
          member.processed++;
        },
      });
      return member;
    };
    const feedUntil = async (isDone: () => boolean): Promise<void> => {
      while (!isDone()) {
        const records = [0, 1, 2, 3].map((partition) => ({ partition, value: String(sent.length + partition) }));
        sent.push(...records.map(({ value }) => value));
        await producer.sendAll(input, records);
        await vi.waitUntil(() => isDone() || first.processed + (second?.processed ?? 0) + 40 > sent.length, {
          timeout: 60_000,
          interval: 20,
        });
      }
    };
    const first = join();
    let second: typeof first | undefined;
    await feedUntil(() => first.processed > 0);
    const joined = (second = join());
    await feedUntil(() => joined.processed > 20);
    await first.close();
    await expectValues(output, sent);
    await joined.close();
  },
);

// Concurrent, because by default Kafka looks for such transactions only every ten seconds.
test.concurrent.for(["commit", "send"])("a producer continues after a timeout that it notices at a %s", async (step, { expect, skip }) => {
  skip(version === "kfake" && step === "send", "on kfake this timeout looks like another instance");
  const topic = await createTopic("txn-timeout");
  await using plain = ottla.producer();
  await using producer = ottla.producer({ transactionalId: uniqueName("txn"), transactionTimeoutMs: 2_000 });
  const timedOut = producer.transaction(async (tx) => {
    await tx.send(topic, { value: "slow" });
    // This record is readable once the transaction before it has ended.
    await plain.send(topic, { value: "plain" });
    await expectValues(topic, ["plain"]);
    if (step === "send") await tx.send(topic, { value: "late" });
  });
  await expect(timedOut).rejects.toMatchObject({ error: "TRANSACTION_ABORTABLE", outcome: "aborted" });
  // On a busy machine this one may time out too.
  await vi.waitFor(() => commit(producer, topic, "next"), { timeout: 30_000 });
  await expectValues(topic, ["next", "plain"]);
});

test("a fenced process that was about to renew its offset does not undo the commit of its successor", async () => {
  const topic = await createTopic("renewal", 1);
  const [group, transactionalId] = [uniqueName("group"), uniqueName("txn")];
  await ottla.admin().commitGroupOffsets(group, [{ topic, partition: 0, offset: 0 }]);
  const takeOver = async (client: Ottla) => {
    const producer = client.producer({ transactionalId });
    const consumer = client.consumer({ assign: [topic], group, autoCommit: false });
    await producer.transaction((tx) => tx.commitOffsets(consumer, []));
    return { producer, consumer };
  };
  await using oldClient = new Ottla({ bootstrap, protocol: "kafka", logger: false });
  const old = await takeOver(oldClient);
  await old.consumer.lag();
  const { cluster } = oldClient.context;
  const call = cluster.call.bind(cluster);
  let fetchCount = 0;
  let thaw: (() => void) | undefined;
  // The old process freezes when its renewal has fetched the offset for the second time, which is in its transaction.
  vi.spyOn(cluster, "call").mockImplementation(async (name, request, limits) => {
    const answer = await call(name, request, limits);
    if (name === "fetchOffsets" && ++fetchCount === 2) await new Promise<void>((resolve) => (thaw = resolve));
    return answer;
  });
  const running = old.consumer.run({ eachRecord() {} });
  await expect.poll(() => thaw).toBeDefined();

  await ottla.producer().send(topic, { value: "a" });
  const { producer, consumer } = await takeOver(ottla);
  await consumer[Symbol.asyncIterator]().next();
  await producer.transaction((tx) => tx.commitOffsets(consumer));
  await Promise.all([consumer.close(), producer.close()]);
  const offsets = () => ottla.admin().fetchGroupOffsets(group);
  await expect.poll(offsets).toMatchObject([{ offset: 1 }]);

  thaw?.();
  await expect(commit(old.producer, topic, "late")).rejects.toMatchObject({ error: "PRODUCER_FENCED" });
  await Promise.all([old.consumer.close(), running]);
  expect(await offsets()).toMatchObject([{ offset: 1 }]);
});
