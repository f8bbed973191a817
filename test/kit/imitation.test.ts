import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Consumer, type ConsumerRecord, Ottla, string } from "@ottla/client";
import { run, stream } from "@ottla/streams";
import { startCluster, useCluster } from "@ottla/test";
import { describe, expect, onTestFinished, test } from "vitest";

/** Writes an invoice for each order, exactly once, until the consumer is closed. */
function bill(consumer: Consumer<ConsumerRecord>): Promise<void> {
  return consumer.runExactlyOnce({ eachRecord: ({ key }, tx) => void tx.send("invoices", { key, value: "paid" }) });
}

describe.each(["kafka-3.6", "kafka-4"] as const)("a service on an imitated %s", (imitate) => {
  const cluster = useCluster({ imitate, topics: ["orders", "invoices"] });

  // The second round finds the cluster reset.
  test.each(["ann", "bob"])("writes one invoice for %s, although responses are lost", async (key) => {
    await using ottla = new Ottla({ bootstrap: cluster.bootstrap, logger: false });
    await using consumer = ottla.consumer({ group: "billing", topics: ["orders"], offsetReset: "latest" });
    const billing = bill(consumer);
    await cluster.ready("billing");
    await cluster.answer("Produce", "lost-answer", { topic: "invoices" });
    await cluster.answer("EndTxn", "lost-answer");
    // Only clients of Kafka's protocol send this request, so the test fails if the service speaks gRPC.
    await cluster.answer("TxnOffsetCommit", "COORDINATOR_LOAD_IN_PROGRESS");
    await cluster.send("orders", { key, value: "tea" });
    await cluster.caughtUp("billing");
    expect(await cluster.received("invoices")).toMatchObject([{ key, value: "paid" }]);
    await consumer.close();
    await billing;
  });

  test("loses the offsets of its empty group after seven days", async () => {
    await using ottla = new Ottla({ bootstrap: cluster.bootstrap, logger: false });
    await ottla.admin().commitGroupOffsets("billing", [{ topic: "orders", partition: 0, offset: 0 }]);
    await cluster.passTime("8d");
    expect(await ottla.admin().fetchGroupOffsets("billing", [{ topic: "orders", partition: 0 }])).not.toContainEqual(
      expect.objectContaining({ offset: 0 }),
    );
  });
});

describe("a stream application on an imitated MSK Serverless", () => {
  const cluster = useCluster({ imitate: "msk-serverless", topics: ["orders", "counts"] });

  test.each([1, 2])("starts without state in test %i", async () => {
    const stateDirectory = await mkdtemp(join(tmpdir(), "ottla-imitation-"));
    onTestFinished(() => rm(stateDirectory, { recursive: true }));
    await cluster.send("orders", { key: "ann", value: "tea" });
    const counts = stream("orders", string()).group().count().to("counts");
    await using _app = await run(counts, { bootstrap: cluster.bootstrap, id: "counter", logger: false, stateDirectory });
    expect(await cluster.received("counts", 1)).toMatchObject([{ key: "ann", value: "1" }]);
  });
});

test("an unknown cluster cannot be imitated", () => {
  expect(() => startCluster({ imitate: "kafka-2" as "kafka-4" })).toThrow('Cannot imitate "kafka-2"; choose one of kafka-3.6, kafka-3.9');
});
