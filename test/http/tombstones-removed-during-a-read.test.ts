import { Ottla } from "@ottla/client";
import { TestNode } from "@ottla/testbed";
import { expect, test, vi } from "vitest";
import { planRead, readBatches } from "../../packages/gateway/src/reading/reading.ts";

test("a read fails if a tombstone that it needs is removed after the read was accepted", { tags: "slow" }, async () => {
  await using node = await TestNode.start();
  await using ottla = new Ottla({ bootstrap: node.bootstrap });
  const { signal } = new AbortController();
  await ottla.admin().alterConfigs([{ resource: { broker: 1 }, set: { "log.cleaner.backoff.ms": "20" } }]);
  const configs = { "cleanup.policy": "compact", "max.compaction.lag.ms": "1", "delete.retention.ms": "0" };
  await ottla.admin().createTopic({ name: "users", partitions: 1, configs });
  const producer = ottla.producer();
  for (const key of ["ann", "bob"]) await producer.send("users", { key, value: key });
  const wanted = { owner: "me", topic: "users", from: "1", follow: true, filter: { where: [] }, limit: 1 };
  const plan = await planRead(ottla, wanted, signal);
  await producer.send("users", { key: "ann", value: null });
  await vi.waitFor(
    async () => {
      // New records make the log due for compaction.
      await producer.send("users", { key: "eve", value: "eve" });
      await expect(planRead(ottla, wanted, signal)).rejects.toThrow("Cannot continue at offset 1");
    },
    { timeout: 20_000, interval: 100 },
  );
  await expect(Array.fromAsync(readBatches(ottla, plan, signal))).rejects.toThrow("may have missed tombstones in offsets 1 to 2");
});
