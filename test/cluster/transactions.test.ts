import { Ottla } from "@ottla/client";
import { memoryHost, type MemoryHost, silentLogger } from "@ottla/host";
import { expect, test } from "vitest";
import { BOOTSTRAP, cluster, IDS } from "./three-nodes.test.kit.ts";

type Cluster = Awaited<ReturnType<typeof cluster>>;

async function withTopics(at: Cluster, ...names: string[]): Promise<void> {
  for (const name of names) await at.clock.run(at.ottla.admin().createTopic({ name, partitions: 3, replicationFactor: 3 }));
}

/** A client on a machine of its own, which can be killed. */
function machine({ program }: Cluster, number: number): { host: MemoryHost; ottla: Ottla } {
  const host = memoryHost({ seed: 40 + number, beside: program, hostName: `program-${number}` });
  return { host, ottla: new Ottla({ bootstrap: BOOTSTRAP, host, logger: silentLogger }) };
}

/** What readers of committed records get, in the order of numbers. */
async function committed({ clock, ottla }: Cluster, topic: string): Promise<number[]> {
  const consumer = ottla.consumer({ assign: [{ topic, offset: "beginning" }], until: "end" });
  const values: number[] = [];
  await clock.run(consumer.run({ eachRecord: ({ value }) => void values.push(Number(String(value))) }));
  await clock.run(consumer.close());
  return values.toSorted((one, other) => one - other);
}

const numbers = (count: number): number[] => Array.from({ length: count }, (_, n) => n);

// One of the three leads the controllers, and each leads a partition.
test.each(IDS)("transactions are committed or aborted as a whole while node %i is killed and comes back", async (killed) => {
  await using at = await cluster();
  const { clock, ottla } = at;
  await withTopics(at, "t");
  const producer = ottla.producer({ transactionalId: "p" });
  const transact = async (): Promise<void> => {
    for (let n = 0; n < 40; n++) {
      const isAborted = n % 5 === 4;
      const transaction = producer.transaction(async (tx) => {
        await Promise.all([0, 1, 2].map((partition) => tx.send("t", { value: String(n), partition })));
        await new Promise<void>((resolve) => void clock.after(20, resolve));
        if (isAborted) throw new Error("aborted");
      });
      const outcome = await transaction.then(
        () => "committed",
        (error: Error) => error.message,
      );
      expect(outcome).toBe(isAborted ? "aborted" : "committed");
    }
  };
  const done = transact();
  await clock.advance(400);
  at.kill(killed);
  await clock.advance(3_000);
  await clock.run(at.start(killed));
  await clock.run(done);
  const counted = numbers(40).filter((n) => n % 5 !== 4);
  expect(await committed(at, "t")).toEqual(counted.flatMap((n) => [n, n, n]));
});

test("a new producer with the same transactional id fences the previous one, and a dead producer's transaction is aborted at its timeout", async () => {
  await using at = await cluster();
  const { clock } = at;
  await withTopics(at, "t");
  const [zombie, successor] = [machine(at, 1), machine(at, 2)];
  const former = zombie.ottla.producer({ transactionalId: "p" });
  let goOn = (): void => {};
  const asleep = new Promise<void>((resolve) => (goOn = resolve));
  const late = former.transaction(async (tx) => {
    await tx.send("t", { value: "1" });
    await asleep;
    await tx.send("t", { value: "2" });
  });
  const refusal = late.then(
    () => null,
    (error: unknown) => error,
  );
  await clock.advance(1_000);
  await clock.run(successor.ottla.producer({ transactionalId: "p" }).transaction((tx) => void tx.send("t", { value: "3" })));
  goOn();
  expect(await clock.run(refusal)).toMatchObject({ name: "TransactionError", error: "PRODUCER_FENCED", outcome: "aborted" });
  expect(await committed(at, "t")).toEqual([3]);

  const vanishing = successor.ottla.producer({ transactionalId: "q", transactionTimeoutMs: 5_000 });
  vanishing
    .transaction(async (tx) => {
      await tx.send("t", { value: "4", partition: 0 });
      await new Promise(() => {});
    })
    .catch(() => {});
  await clock.advance(1_000);
  successor.host.kill();
  await clock.run(at.ottla.producer().send("t", { value: "5", partition: 0 }));
  expect(await committed(at, "t")).toEqual([3]);
  await clock.advance(6_000);
  expect(await committed(at, "t")).toEqual([3, 5]);
  await clock.run(zombie.ottla.close());
});

test("each order has one payment, although a worker and the active controller are killed", async () => {
  await using at = await cluster();
  const { clock, ottla } = at;
  await withTopics(at, "orders", "payments");
  const workers = [1, 2].map((number) => {
    const { host, ottla } = machine(at, number);
    const consumer = ottla.consumer({ group: "cashiers", topics: ["orders"] });
    const running = consumer.runExactlyOnce({
      eachRecord: async ({ value }, tx) => {
        void tx.send("payments", { value });
        await new Promise<void>((resolve) => void host.clock.after(5, resolve));
      },
    });
    return { host, consumer, running, ottla };
  });
  const producer = ottla.producer();
  const order = (from: number) =>
    producer.sendAll(
      "orders",
      numbers(300).map((n) => ({ value: String(from + n), partition: n % 3 })),
    );
  await clock.run(order(0));
  await clock.advance(300);
  workers[0]?.host.kill();
  const { controllerId } = await clock.run(ottla.admin().describeCluster());
  at.kill(controllerId);
  await clock.advance(2_000);
  await clock.run(at.start(controllerId));
  await clock.run(order(300));
  await clock.advance(90_000);
  expect(await committed(at, "payments")).toEqual(numbers(600));
  expect((await clock.run(ottla.admin().groupLag("cashiers"))).map(({ lag }) => lag)).toEqual([0, 0, 0]);
  const [, other] = workers;
  if (other !== undefined) await clock.run(Promise.all([other.consumer.close(), other.running]).then(() => other.ottla.close()));
});

test("a commit waits for two syncs in sequence: the controllers' decision, and then the markers", async () => {
  await using at = await cluster();
  const { clock, ottla } = at;
  await withTopics(at, "t");
  const producer = ottla.producer({ transactionalId: "p" });
  const commit = async (): Promise<number> => {
    let startedMs = 0;
    await clock.run(
      producer.transaction(async (tx) => {
        await Promise.all([0, 1, 2].map((partition) => tx.send("t", { value: "1", partition })));
        startedMs = clock.monotonicMs();
      }),
    );
    return clock.monotonicMs() - startedMs;
  };
  await commit();
  await clock.advance(1_000);
  at.slow(100);
  const tookMs = await commit();
  expect(tookMs).toBeGreaterThanOrEqual(200);
  expect(tookMs).toBeLessThan(300);
  expect(await committed(at, "t")).toEqual(Array(6).fill(1));
});
