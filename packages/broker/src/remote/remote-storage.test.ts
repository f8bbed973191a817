import { memoryHost, silentLogger } from "@ottla/host";
import { ClusterImage } from "@ottla/metadata";
import { type pb, uuidToBytes } from "@ottla/protocol";
import { writeClaim } from "@ottla/remote";
import { testConfig } from "@ottla/settings";
import { expect, onTestFinished, test } from "vitest";
import type { ControllerLink } from "../membership/link.ts";
import { batchOf, openRig, recordOf } from "../partition/partition.test.kit.ts";
import { RemoteStorage } from "./remote-storage.ts";

const storeId = "0".repeat(32);

/**
 * A leader with ten records. The controllers have committed a barrier, but the leader learns of it only when it asks them.
 * @param backlog how many records of 1 KiB a second partition has
 */
async function behindTheBarrier(config = testConfig(), backlog = 0) {
  const host = memoryHost();
  const { clock, random } = host;
  const { partition, environment, run, openPartition } = await openRig(host);
  const partitions = backlog === 0 ? [partition] : [partition, await openPartition(1)];
  const store = host.objectStores.open("memory://backups");
  await run(writeClaim(store, { clusterId: "c", storeId }, new AbortController().signal));
  const image = new ClusterImage();
  const apply = (...records: pb.MetadataRecord["record"][]): void => {
    const delta = { snapshot: image.index === 0, complete: true, part: 0, index: image.index + 1, term: 1, controllerId: 1 };
    image.apply({ ...delta, records: records.map((record) => ({ record })) });
    storage.onImageChanged();
  };
  const backup = (barrier: number) =>
    ({ case: "backup", value: { storeId, barrier, pending: barrier > 0, floor: 0 } as pb.BackupRecord }) as const;
  const reports: pb.ReportBackupCommand["report"][] = [];
  const controllers = {
    isReachable: true,
    async waitUntilCaughtUp() {
      if (this.isReachable) apply(backup(1));
      return this.isReachable;
    },
    async command(_: string, command: pb.ChangeRemoteLogsCommand | pb.ReportBackupCommand) {
      if (!this.isReachable) throw new Error("timed out");
      if ("report" in command) return reports.push(command.report);
      for (const change of command.changes)
        apply({ case: "remoteLog", value: { ...change, tiered: false, uploadEpoch: 0, damage: undefined } });
      return { outcomes: [] };
    },
  };
  const storage = new RemoteStorage({
    nodeId: environment.nodeId,
    store,
    config,
    clock,
    random,
    codecs: host.codecs,
    logger: silentLogger,
    image,
    partitions: { get: (_, index) => partitions[index], all: () => partitions },
    controllerLink: () => controllers as unknown as ControllerLink,
  });
  onTestFinished(() => run(storage.close()));
  Object.assign(environment, { backup: storage });
  const topicId = uuidToBytes(partition.topicId);
  const records = partitions.map(({ index }) => ({ case: "partition", value: recordOf({ topicId, partition: index }) }) as const);
  apply({ case: "topic", value: { topicId, name: "orders" } }, ...records, backup(0));
  for (const each of partitions) {
    const batches =
      each === partition
        ? [batchOf(host, { count: 10 })]
        : Array.from({ length: backlog }, () => batchOf(host, { value: "x".repeat(1024) }));
    for (const batch of batches) await run(each.produce(batch, { acks: -1, timeoutMs: 1_000, nowMs: clock.wallMs() }).acknowledged);
  }
  return { partition, run, clock, reports, controllers, stores: host.objectStores.shared };
}

test("records that are deleted after a barrier are in its restore point, even if the broker had not seen the barrier yet", async () => {
  const { partition, run, reports, stores } = await behindTheBarrier();
  stores.latencyMs = 100;
  expect(await run(partition.deleteRecords(10, 30_000))).toBe(10);
  expect(reports).toMatchObject([{ case: "cuts", value: { partitions: [{ startOffset: 0, endOffset: 10 }] } }]);
});

test.each(["before", "during"])(
  "a deletion that comes %s the long upload of another partition does not prevent the restore point",
  async (when) => {
    const { partition, run, clock, reports, controllers, stores } = await behindTheBarrier(
      testConfig({ remoteStorageObjectBytes: 1024 }),
      40,
    );
    stores.latencyMs = 500;
    if (when === "during") {
      await controllers.waitUntilCaughtUp();
      await clock.advance(600);
    }
    expect(await run(partition.deleteRecords(10, 3_000))).toBe(10);
    await clock.advance(20_000);
    expect(reports.filter((report) => report?.case === "cuts" || report?.case === "gaveUp")).toMatchObject([
      { case: "cuts", value: { partitions: [{ startOffset: 0, endOffset: 10 }, { endOffset: 40 }] } },
    ]);
  },
);

test("if the store hangs, a deletion waits for a while, and then the barrier is abandoned", async () => {
  const { partition, run, reports, stores } = await behindTheBarrier();
  stores.fault = () => "hang";
  expect(await run(partition.deleteRecords(10, 4_000))).toBe(10);
  expect(reports).toMatchObject([{ case: "gaveUp", value: { reason: "its records had to be deleted before they were uploaded" } }]);
});

test("nothing is deleted while the controllers cannot say whether there is a barrier", async () => {
  const { partition, run, controllers } = await behindTheBarrier();
  controllers.isReachable = false;
  await expect(run(partition.deleteRecords(10, 30_000))).rejects.toMatchObject({ error: "REQUEST_TIMED_OUT" });
  expect(partition.startOffset).toBe(0);
});

test("a broker that is cut off from the controllers does not repeat its upload until it reaches them", async () => {
  const { clock, reports, controllers, stores } = await behindTheBarrier(testConfig({ remoteStorageObjectBytes: 100 }));
  const putsBefore = stores.requests.put;
  controllers.isReachable = false;
  await clock.advance(60_000);
  expect(stores.requests.put).toBe(putsBefore + 2);
  controllers.isReachable = true;
  await clock.advance(2_000);
  expect(reports).toMatchObject([{ case: "cuts", value: { partitions: [{ endOffset: 10 }] } }]);
});
