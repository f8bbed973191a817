import { Ottla, type Producer } from "@ottla/client";
import { afterAll, expect, test, vi } from "vitest";
import { bootstrap, createTopic, uniqueName } from "./rig/cluster.ts";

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
  await vi.waitFor(async () => expect(await read()).toEqual(expected.toSorted()), { timeout: 30_000, interval: 100 });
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

test("a timeout above the brokers' limit is named", async () => {
  await using producer = ottla.producer({ transactionalId: uniqueName("txn"), transactionTimeoutMs: 86_400_000 });
  await expect(producer.transaction(() => {})).rejects.toThrow("transaction.max.timeout.ms");
});

// Concurrent, because by default Kafka looks for such transactions only every ten seconds.
test.concurrent.for(["commit", "send"])("a producer continues after a timeout that it notices at a %s", async (step, { expect }) => {
  const topic = await createTopic("txn-timeout");
  await using plain = ottla.producer();
  await using producer = ottla.producer({ transactionalId: uniqueName("txn"), transactionTimeoutMs: 500 });
  const timedOut = producer.transaction(async (tx) => {
    await tx.send(topic, { value: "slow" });
    // This record is readable once the transaction before it has ended.
    await plain.send(topic, { value: "plain" });
    await expectValues(topic, ["plain"]);
    if (step === "send") await tx.send(topic, { value: "late" });
  });
  await expect(timedOut).rejects.toMatchObject({ error: "TRANSACTION_ABORTABLE", outcome: "aborted" });
  await commit(producer, topic, "next");
  await expectValues(topic, ["next", "plain"]);
});
