import { Ottla, type Setup } from "@ottla/client";
import { afterAll, expect, test } from "vitest";
import { bootstrap, uniqueName } from "./rig/cluster.ts";

const ottla = new Ottla({ bootstrap, protocol: "kafka" });
const admin = ottla.admin();
afterAll(() => ottla.close());

test("a set-up is applied once, also by several programs at a time, and agrees with its export", async () => {
  const [name, user] = [uniqueName("setup"), uniqueName("setup")];
  const setupWith = (partitions: number, retention: string): Setup => ({
    topics: [{ name, partitions, configs: { "retention.ms": retention, "cleanup.policy": ["delete"], preallocate: false } }],
    partial: true,
    users: { [user]: { read: [name] } },
  });
  for (const setup of [setupWith(1, "1d"), setupWith(3, "2d")]) {
    await Promise.all([1, 2, 3].map(() => admin.apply(setup, { confirm: true })));
    expect((await admin.planSetup(setup)).changes).toEqual([]);
  }
  await expect(admin.apply({ topics: [{ name, configs: { "retention.mss": 1 } }] })).rejects.toMatchObject({ reason: "refused" });

  const exported = await admin.describeSetup();
  // Other tests change their topics meanwhile.
  const topics = exported.topics?.filter((topic) => typeof topic !== "string" && topic.name === name) ?? [];
  expect(topics).toMatchObject([{ partitions: 3, configs: { "retention.ms": "2d" } }]);
  expect((await admin.planSetup({ ...exported, partial: true, topics })).changes).toEqual([]);
});

test("the default that Kafka 4 stores by itself is no difference", async () => {
  expect((await admin.planSetup({ defaults: {} })).skipped.join()).not.toContain("min.insync.replicas");
});
