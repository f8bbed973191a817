import { Ottla } from "@ottla/client";
import { expect, test } from "vitest";
import { BrokerCluster } from "../brokers/broker-cluster.ts";
import { Calls } from "../calls.ts";

const TIMEOUT_MS = 60_000;

test(
  "a reset after a broker kill keeps a share group while its worker runs, repeats no job, and deletes the group once the worker has closed",
  { tags: "slow" },
  async () => {
    await using cluster = await BrokerCluster.start(1, {});
    const calls = new Calls(cluster, () => {});
    const groups = async (): Promise<string[]> => (await cluster.ottla.admin().listGroups()).map(({ group }) => group);
    await calls.createTopics([{ name: "jobs" }]);
    await using ottla = new Ottla({ bootstrap: cluster.bootstrap, logger: false });
    const worker = ottla.consumer({ shareGroup: "workers", topics: ["jobs"], offsetReset: "earliest" });
    const done: string[] = [];
    const running = worker.run({ eachRecord: ({ value }) => void done.push(String(value)) });
    for (const value of ["first", "second"]) {
      await calls.send("jobs", [{ value }], TIMEOUT_MS);
      await calls.caughtUp("workers", TIMEOUT_MS);
      await calls.broker(1, "kill", undefined);
      await calls.reset();
      expect(await groups()).toEqual(["workers"]);
    }
    expect(done).toEqual(["first", "second"]);

    await worker.close();
    await running;
    await calls.reset();
    expect(await groups()).toEqual([]);
  },
);

test("a reset deletes the share group of a worker that could not leave it, with its settings", { tags: "slow" }, async () => {
  await using cluster = await BrokerCluster.start(1, {});
  const calls = new Calls(cluster, () => {});
  await calls.createTopics([{ name: "jobs" }]);
  {
    await using ottla = new Ottla({ bootstrap: cluster.bootstrap, logger: false });
    const worker = ottla.consumer({ shareGroup: "workers", topics: ["jobs"] });
    const running = worker.run({ order: "key", eachRecord() {} });
    await calls.ready("workers", 1, TIMEOUT_MS);
    await calls.broker(1, "kill", undefined);
    await worker.close();
    await running;
  }
  await calls.reset();
  const admin = cluster.ottla.admin();
  expect(await admin.listGroups()).toEqual([]);
  expect((await admin.describeGroupConfigs("workers")).filter(({ source }) => source === "group")).toEqual([]);
});
