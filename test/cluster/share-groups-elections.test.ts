import { Ottla } from "@ottla/client";
import { memoryHost, silentLogger } from "@ottla/host";
import { expect, test } from "vitest";
import { BOOTSTRAP, IDS, cluster as startCluster } from "./three-nodes.test.kit.ts";

const NON_EMPTY = { error: "NON_EMPTY_GROUP" };
const SESSION_MS = 25_000;

/** Workers on a machine of their own, whose next heartbeat comes long after an election. */
async function withWorkers(count: number) {
  const cluster = await startCluster({ "group.share.heartbeat.interval.ms": 15_000, "group.share.session.timeout.ms": SESSION_MS });
  const { clock, ottla, program } = cluster;
  const admin = ottla.admin();
  await clock.run(admin.createTopic({ name: "jobs", partitions: 1 }));
  const host = memoryHost({ seed: 5, beside: program, hostName: "workers" });
  const own = new Ottla({ bootstrap: BOOTSTRAP, host, logger: silentLogger });
  const workers = Array.from({ length: count }, () => own.consumer({ shareGroup: "workers", topics: ["jobs"] }));
  for (const worker of workers) void worker.run({ eachRecord: () => {} });
  await clock.advance(1000);
  return {
    ...cluster,
    host,
    stopWorker: () => clock.run(Promise.resolve(workers.pop()?.close())),
    deleteGroup: () => clock.run(admin.deleteGroups(["workers"])),
    resetGroup: () => clock.run(admin.resetShareGroup("workers", [{ topic: "jobs", partition: 0, offset: 0 }])),
    async restart(): Promise<void> {
      for (const id of IDS) cluster.kill(id);
      await clock.run(Promise.all(IDS.map(cluster.start)));
      await clock.run(admin.listGroups());
    },
  };
}

test("after an election, a share group cannot be reset or deleted until its last worker has left", async () => {
  await using cluster = await withWorkers(2);
  await cluster.restart();
  await expect(cluster.resetGroup()).rejects.toMatchObject(NON_EMPTY);
  await cluster.stopWorker();
  await expect(cluster.deleteGroup()).rejects.toMatchObject(NON_EMPTY);
  await cluster.stopWorker();
  await cluster.resetGroup();
  await cluster.restart();
  await cluster.deleteGroup();
});

test.each([1, 40])("%i workers that die during an election keep their group for one session timeout", async (count) => {
  await using cluster = await withWorkers(count);
  cluster.host.kill();
  await cluster.restart();
  await expect(cluster.deleteGroup()).rejects.toMatchObject(NON_EMPTY);
  await cluster.clock.advance(SESSION_MS + 2000);
  await cluster.restart();
  await cluster.deleteGroup();
});
