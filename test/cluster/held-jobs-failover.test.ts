import { expect, test } from "vitest";
import { cluster, IDS } from "./three-nodes.test.kit.ts";

test("unfinished jobs outlast the default retention through a failover and an outage of the controllers", { tags: ["slow"] }, async () => {
  const { clock, ottla, kill, start } = await cluster({ "log.retention.check.interval.ms": 1000 });
  const admin = ottla.admin();
  await clock.run(admin.createTopic({ name: "jobs", assignments: [IDS] }));
  await clock.run(admin.resetShareGroup("workers", [{ topic: "jobs", partition: 0, offset: 0 }]));
  await clock.run(ottla.producer().send("jobs", { value: "job", timestamp: clock.wallMs() - 8 * 86_400_000 }));
  const startLater = async (): Promise<number | undefined> => {
    await clock.advance(10_000);
    return (await clock.run(admin.listOffsets([{ topic: "jobs", partition: 0, at: "earliest" }])))[0]?.offset;
  };
  kill(1);
  expect(await startLater()).toBe(0);
  // Node 2 leads the partition, and is left without a majority of the controllers.
  kill(3);
  await clock.advance(20_000);
  await clock.run(Promise.all([start(1), start(3)]));
  expect(await startLater()).toBe(0);
  expect(await clock.run(admin.describeHealth())).toMatchObject({ shareGroupHolds: [{ group: "workers", reason: "no-workers" }] });
  await clock.run(admin.deleteGroups(["workers"]));
  expect(await startLater()).toBe(1);
});
