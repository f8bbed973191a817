import { Ottla } from "@ottla/client";
import { afterAll, beforeAll, expect, test } from "vitest";
import { BrokerCluster } from "../brokers/broker-cluster.ts";
import { shareGroupFaults } from "./planned-faults.ts";
import { removeMember } from "./remove-member.ts";

let cluster: BrokerCluster;

beforeAll(async () => {
  cluster = await BrokerCluster.start(1, {});
  await cluster.ottla.admin().createTopics([{ name: "orders" }, { name: "jobs" }]);
});

afterAll(() => cluster[Symbol.asyncDispose]());

test("an @ottla/client consumer that is removed from its group rejoins and continues", { tags: "slow" }, async () => {
  await using ottla = new Ottla({ bootstrap: cluster.bootstrap, clientId: "shop", logger: false });
  const memberIds = async (): Promise<string[]> =>
    (await ottla.admin().describeGroups(["billing"])).flatMap(({ members }) => members.map(({ memberId }) => memberId));
  const read = new Set<string>();
  const consumer = ottla.consumer({ group: "billing", topics: ["orders"], offsetReset: "earliest" });
  const running = consumer.run({ eachRecord: ({ value }) => void read.add(String(value)) });
  await ottla.producer().send("orders", { value: "tea" });
  await expect.poll(() => read).toContain("tea");
  const [former] = await memberIds();

  expect(await removeMember(cluster, 0)).toBe("shop is removed from the group billing");
  expect(await memberIds()).not.toContain(former);
  await expect.poll(memberIds).toHaveLength(1);
  await ottla.producer().send("orders", { value: "coffee" });
  await expect.poll(() => read).toContain("coffee");
  await consumer.close();
  await running;
});

test("an @ottla/client share group worker finishes its jobs under each of the injected error responses", { tags: "slow" }, async () => {
  await using ottla = new Ottla({ bootstrap: cluster.bootstrap, logger: false });
  for (const answer of shareGroupFaults) cluster.faults.add({ ...answer, times: 1, topic: null, clientId: null });
  const consumer = ottla.consumer({ shareGroup: "workers", topics: ["jobs"], offsetReset: "earliest" });
  const running = consumer.run({ eachRecord: () => {} });
  const producer = ottla.producer();
  while (!cluster.faults.isEmpty) {
    await producer.send("jobs", { value: "wash up" });
    await expect.poll(() => ottla.admin().shareProgress("workers")).toMatchObject([{ left: 0 }]);
  }
  await consumer.close();
  await running;
});
