import * as fc from "fast-check";
import { expect, test } from "vitest";
import { read } from "../../consumer/consumer.test.kit.ts";
import { TransactionError } from "../../errors.ts";
import { FakeCluster } from "../../testing/fake-cluster.test.kit.ts";
import type { Fault } from "../../testing/fake-state.test.kit.ts";

const TRANSACTIONS = 12;
const RECORDS = 5;

const produceFault: fc.Arbitrary<Fault | undefined> = fc.oneof(
  { weight: 4, arbitrary: fc.constant(undefined) },
  fc.record({ kind: fc.constant("break" as const), appended: fc.boolean(), stale: fc.nat(4), lingersMs: fc.constantFrom(0, 3, 50) }),
  fc.record({
    kind: fc.constant("error" as const),
    error: fc.constantFrom("NOT_ENOUGH_REPLICAS" as const, "REQUEST_TIMED_OUT" as const, "INVALID_TIMESTAMP" as const),
    appended: fc.boolean(),
  }),
  fc.record({ kind: fc.constant("slow" as const), ms: fc.integer({ min: 1, max: 3000 }) }),
);
const callFault = fc.oneof(
  { weight: 3, arbitrary: fc.constant(undefined) },
  fc.constantFrom("lost" as const, "silent" as const, "CONCURRENT_TRANSACTIONS" as const, "NOT_CONTROLLER" as const),
);

test("readers of committed records get all of a transaction or nothing, once and in order, whatever fails", { tags: "slow" }, async () => {
  const script = fc.record({
    seed: fc.integer(),
    produceFaults: fc.array(produceFault, { maxLength: 40 }),
    callFaults: fc.array(callFault, { maxLength: 20 }),
    moves: fc.array(fc.nat(40), { maxLength: 3 }),
    deliveryTimeoutMs: fc.constantFrom(2_000, 60_000),
  });
  await fc.assert(
    fc.property(script, async ({ seed, produceFaults, callFaults, moves, deliveryTimeoutMs }) => {
      await using cluster = await FakeCluster.start({ brokers: 2, seed });
      cluster.addTopic("t", 2);
      let requests = 0;
      cluster.onProduce = () => {
        const index = requests++;
        if (moves.includes(index)) cluster.move(cluster.partition("t", index % 2), 1 + (index % 2));
        return produceFaults[index];
      };
      let calls = 0;
      cluster.onCall = (name) => (name.includes("ransaction") ? callFaults[calls++] : undefined);
      const producer = cluster.client({ requestTimeoutMs: 2_000 }).producer({ transactionalId: "p", deliveryTimeoutMs, lingerMs: 1 });
      const outcomes: ("committed" | "aborted" | "unknown")[] = [];
      for (let n = 0; n < TRANSACTIONS; n++) {
        const sent = producer.transaction((tx) => {
          for (let record = 0; record < RECORDS; record++) void tx.send("t", { value: `${n}`, partition: record % 2 });
        });
        const outcome = sent.then(
          () => "committed" as const,
          (error: unknown) => (error instanceof TransactionError ? error.outcome : "aborted"),
        );
        outcomes.push(await cluster.run(outcome));
      }
      cluster.onProduce = () => undefined;
      cluster.onCall = () => undefined;
      await cluster.run(
        cluster
          .client()
          .producer({ transactionalId: "p" })
          .transaction(() => {}),
      );
      const seen = await Promise.resolve([0, 1]).then(async (partitions) => {
        const values: string[][] = [];
        for (const partition of partitions)
          values.push(
            await read(cluster, cluster.client().consumer({ assign: [{ topic: "t", partition, offset: "beginning" }], until: "end" })),
          );
        return values;
      });
      const counts = seen.map((values) => (n: number) => values.filter((value) => value === String(n)).length);
      for (const [n, outcome] of outcomes.entries()) {
        const found = counts.map((count) => count(n));
        const all = [3, 2];
        if (outcome === "unknown") expect([all, [0, 0]]).toContainEqual(found);
        else expect(found, `transaction ${n}, ${outcome}`).toEqual(outcome === "committed" ? all : [0, 0]);
      }
      for (const values of seen) expect(values).toEqual(values.toSorted((one, other) => Number(one) - Number(other)));
    }),
    { numRuns: 20 },
  );
});
