import { Ottla, type ShareRunOptions, type ReceivedRecord, string, topic } from "@ottla/client";
import { useCluster } from "@ottla/test";
import { expect, test } from "vitest";

const cluster = useCluster({ topics: [{ name: "emails", partitions: 2 }] });
const emails = topic("emails", string());
const HOUR_MS = 3_600_000;

/** Runs a worker of the share group senders, which notes what it has done. */
function startWorker(options: Partial<ShareRunOptions<ReceivedRecord<string, string>>> & { offsetReset?: "latest" } = {}) {
  const { offsetReset = "earliest", ...runOptions } = options;
  const ottla = new Ottla({ bootstrap: cluster.bootstrap });
  const done: (string | null)[] = [];
  const consumer = ottla.consumer({ shareGroup: "senders", topics: [emails], offsetReset });
  const running = consumer.run({
    ...runOptions,
    async eachRecord(record, delivery) {
      await options.eachRecord?.(record, delivery);
      done.push(record.value);
    },
  });
  return {
    ottla,
    done,
    async [Symbol.asyncDispose]() {
      await consumer.close();
      await running;
      await ottla.close();
    },
  };
}

test("a share group has caught up once its jobs are done, those that failed at first too", async () => {
  await cluster.send("emails", [
    { value: "ann", partition: 0 },
    { value: "bob", partition: 1 },
  ]);
  await using worker = startWorker({
    retry: { attempts: 2, backoffMs: 200 },
    eachRecord({ value }, { attempt }) {
      if (value === "bob" && attempt === 1) throw new Error("the mail server is busy");
    },
  });
  await cluster.caughtUp("senders");
  expect(worker.done.toSorted()).toEqual(["ann", "bob"]);
});

test("a share group that begins at the end gets what is sent once it is ready", async () => {
  await cluster.send("emails", { value: "too early" });
  await using worker = startWorker({ offsetReset: "latest" });
  await cluster.ready("senders");
  await cluster.send("emails", { value: "ann" });
  await cluster.caughtUp("senders");
  expect(worker.done).toEqual(["ann"]);
});

test("a reset removes the group settings that a worker brought, so the next test's worker can use others", async () => {
  {
    await using _ = startWorker();
    await cluster.ready("senders");
  }
  await cluster.reset();
  await using worker = startWorker({ order: "key" });
  await cluster.ready("senders");
  const settings = await worker.ottla.admin().describeGroupConfigs("senders");
  expect(settings.find(({ name }) => name === "share.order")?.value).toBe("key");
});

test("a delayed job keeps its group from catching up", async () => {
  await using worker = startWorker();
  await cluster.send("emails", [
    { value: "in an hour", partition: 0, deliverAt: Date.now() + HOUR_MS },
    { value: "now", partition: 0 },
  ]);
  const explanation = (): Promise<string | void> => cluster.caughtUp("senders", { timeoutMs: 300 }).catch((error: Error) => error.message);
  await expect
    .poll(explanation)
    .toContain("partition 0 of emails has unfinished records (1 in total, 0 locked by workers, 1 scheduled for later)");
  expect(worker.done).toEqual(["now"]);
});

test("a share group catches up although its partition ends with a transaction marker", async () => {
  await using worker = startWorker();
  const producer = worker.ottla.producer({ transactionalId: "shop" });
  await producer.transaction(async (tx) => {
    await tx.send(emails, { value: "ann" });
    await expect(cluster.caughtUp("senders", { timeoutMs: 300 })).rejects.toThrow("The group senders");
  });
  await cluster.caughtUp("senders");
  expect(worker.done).toEqual(["ann"]);
});

test("time that passes does not make a share group forget what it has done", async () => {
  await cluster.send("emails", { value: "ann", partition: 0 });
  {
    await using first = startWorker();
    await expect.poll(() => first.done).toEqual(["ann"]);
  }
  await cluster.passTime("1h");
  await cluster.send("emails", { value: "bob", partition: 0 });
  await using second = startWorker();
  await expect.poll(() => second.done).toContain("bob");
  expect(second.done).toEqual(["bob"]);
});

test("passTime keeps a delayed job for which no worker has started, until it has been due for the default retention time", async () => {
  await using ottla = new Ottla({ bootstrap: cluster.bootstrap });
  await ottla.producer().send("emails", { value: "reminder", deliverAt: Date.now() + 14 * 86_400_000 });
  const kept = async (): Promise<number> => (await Array.fromAsync(ottla.consumer({ assign: ["emails"], until: "end" }))).length;
  await cluster.passTime("15d");
  expect(await kept()).toBe(1);
  await cluster.passTime("7d");
  expect(await kept()).toBe(0);
});

test("after a reset, the delayed jobs of the previous test no longer keep a topic", async () => {
  await using ottla = new Ottla({ bootstrap: cluster.bootstrap });
  await ottla.producer().send("emails", { value: "reminder", deliverAt: Date.now() + 14 * 86_400_000 });
  await cluster.reset();
  await ottla.producer().send("emails", { value: "plain" });
  await cluster.passTime("8d");
  expect(await Array.fromAsync(ottla.consumer({ assign: ["emails"], until: "end" }))).toEqual([]);
});

test("an injected error response reaches a share group worker", async () => {
  await cluster.answer("ShareGroupHeartbeat", "GROUP_AUTHORIZATION_FAILED");
  await using ottla = new Ottla({ bootstrap: cluster.bootstrap });
  await using consumer = ottla.consumer({ shareGroup: "senders", topics: [emails] });
  await cluster.send("emails", { value: "ann" });
  const stop = new AbortController();
  await expect(consumer.run({ signal: stop.signal, eachRecord: () => stop.abort() })).rejects.toThrow("A test has injected this error");
});
