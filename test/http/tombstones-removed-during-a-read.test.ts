import { Ottla } from "@ottla/client";
import { TestNode } from "@ottla/testbed";
import { expect, test, vi } from "vitest";
import { copyRecords } from "../../packages/gateway/src/reading/copy-records.ts";
import { planRead } from "../../packages/gateway/src/reading/reading.ts";

test("a read is told once if a tombstone ahead of it is removed after the read was accepted", { tags: "slow" }, async () => {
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
      expect((await planRead(ottla, wanted, signal)).missedTombstones).not.toBeNull();
    },
    { timeout: 20_000, interval: 100 },
  );
  const written: string[] = [];
  const write = (text: string | Uint8Array): Promise<void> => Promise.resolve(void written.push(Buffer.from(text).toString()));
  const output = { isFull: false, write, chargeCpuTime: () => Promise.resolve() };
  await copyRecords({ ottla, reading: plan, decoder: null, isEvents: false, output, signal, maxRecords: Infinity });
  expect(written.map((line): unknown => JSON.parse(line))).toMatchObject([
    { missedTombstones: expect.stringContaining("offsets 1 to 2 of users-0") },
    { key: "bob" },
  ]);
});
