import { Ottla } from "@ottla/client";
import { type ManualClock, memoryHost, silentLogger } from "@ottla/host";
import { expect, test } from "vitest";
import { BOOTSTRAP, cluster as startCluster } from "./three-nodes.test.kit.ts";

/** A timer that is set again and again keeps a process alive. */
async function expectNoTimers(clock: ManualClock): Promise<void> {
  await clock.advance(120_000);
  expect(clock.timeline.idle).toBe(true);
}

test("a worker that runs already gets the jobs of a new topic, and of a new partition", async () => {
  await using cluster = await startCluster();
  const { clock, ottla, program } = cluster;
  // A client of its own, which does not learn of the topic from the producer.
  const own = new Ottla({ bootstrap: BOOTSTRAP, host: program, logger: silentLogger });
  const done: string[] = [];
  const running = own
    .consumer({ shareGroup: "workers", topics: ["jobs"] })
    .run({ eachRecord: ({ value }) => void done.push(String(value)) });
  await clock.advance(1_000);
  await clock.run(ottla.admin().createTopics([{ name: "jobs", partitions: 1 }]));
  await clock.run(ottla.producer().send("jobs", { value: "first" }));
  await clock.advance(10_000);
  expect(done).toEqual(["first"]);
  await clock.run(ottla.admin().createPartitions("jobs", 2));
  await clock.run(ottla.producer().send("jobs", { value: "second", partition: 1 }));
  await clock.advance(10_000);
  expect(done).toEqual(["first", "second"]);
  await clock.run(Promise.all([own.close(), running]));
});

test("a worker that is stopped before any broker has answered lets its process end", async () => {
  const host = memoryHost({ seed: 1 });
  const { clock } = host;
  const ottla = new Ottla({ bootstrap: BOOTSTRAP, host, logger: silentLogger });
  const worker = ottla.consumer({ shareGroup: "senders", topics: ["emails"] });
  const running = worker.run({ eachRecord: () => {} });
  await clock.run(Promise.all([worker.close(), running]));
  await clock.run(ottla.close());
  await expectNoTimers(clock);
});

test("a worker that the cluster has refused lets its process end", async () => {
  const cluster = await startCluster();
  const { clock, ottla } = cluster;
  try {
    await clock.run(ottla.admin().createTopic({ name: "emails" }));
    await clock.run(ottla.admin().commitGroupOffsets("billing", [{ topic: "emails", partition: 0, offset: 0 }]));
    const running = ottla.consumer({ shareGroup: "billing", topics: ["emails"] }).run({ eachRecord: () => {} });
    await expect(clock.run(running)).rejects.toMatchObject({ error: "GROUP_ID_NOT_FOUND" });
  } finally {
    await cluster[Symbol.asyncDispose]();
  }
  await expectNoTimers(clock);
});
