import { type Acl, json } from "@ottla/client";
import { silentLogger } from "@ottla/host";
import { copyBack, failOver, verify } from "@ottla/mirror";
import { restoreCluster } from "@ottla/node";
import { crc32c, emptyBatch, encodeBatchSync, mirrorSource, setBaseOffset, uuidFromBytes } from "@ottla/protocol";
import { run, stream, tumbling } from "@ottla/streams";
import { expect, test } from "vitest";
import { field } from "../../packages/protocol/src/batch/layout.ts";
import { DATA_DIRECTORY } from "../../packages/simulator/src/machine/machine.ts";
import { caughtUp, committed, numbered, ORDERS, placed, send, startAndCatchUp, transact, withOrders } from "./mirror.test.kit.ts";
import { Site, type SiteOptions, type TwoClusters } from "./simulated/two-clusters.ts";

const TIERED = { "remote.storage.enable": "true", "local.retention.bytes": "1", "segment.bytes": "1024" };
const SECURED = { settings: { "authorizer.class.name": "acl", "super.users": "User:ANONYMOUS" } };
const topicId = new Uint8Array(16).fill(7);
/** Lets the source take batches that no producer could write. */
const IMPORTING = { "mirror.source": mirrorSource(uuidFromBytes(topicId), "elsewhere") };

function backedUp(name: string): SiteOptions {
  return {
    settings: { "remote.storage.url": `memory://${name}`, "remote.backup.interval.ms": 1_000, "remote.storage.object.bytes": 1024 },
  };
}

async function sendWithGaps(site: Site): Promise<void> {
  for (const prefix of ["a", "b", "c"]) {
    await send(site, numbered(15, prefix));
    await transact(site, numbered(5), "commit");
    await transact(site, numbered(5), "abort");
  }
}

function batchAt(offset: number, value: string): Buffer {
  const batch = encodeBatchSync([{ key: Buffer.from(value), value: Buffer.from(value), timestamp: -1, headers: [] }]);
  setBaseOffset(batch, offset);
  return Buffer.from(batch);
}

async function fillSource(both: TwoClusters, batches: readonly Uint8Array[]): Promise<void> {
  const partitions = [{ topicId, partition: 0, expectedEndOffset: 0, batches: Buffer.concat(batches) }];
  await both.source.ottla.context.cluster.call("importBatches", { case: "importBatches", value: { partitions } });
  await failOver(both.route().source, () => true);
}

function untilTiered(both: TwoClusters, { admin }: Site): Promise<void> {
  return both.until(async () => expect((await admin.listOffsets([{ ...ORDERS, at: "earliest-local" }]))[0]?.offset).toBeGreaterThan(50));
}

/** Replaces the target with its backup. That is a new cluster, which needs a new client. */
async function restoreTarget(both: TwoClusters): Promise<void> {
  both.kill();
  both.target.cluster.machine(1).kill();
  const target = new Site(both, {}, (_, error) => expect.unreachable(error.message));
  const node = { nodeId: 1, voters: [1], address: { host: "node1", port: 9095 }, dataDir: DATA_DIRECTORY };
  await restoreCluster({ ...node, host: target.cluster.machine(1).boot(), from: "memory://target" });
  await Object.assign(both, { target }).heal();
}

test("a tiered topic is copied from one object store into the other, and is searched by time", () =>
  withOrders({ configs: TIERED, source: backedUp("source"), target: backedUp("target") }, async (both, source, target) => {
    await sendWithGaps(source);
    await source.cluster.machine(1).stop();
    await both.heal();
    await send(source, numbered(20));
    await untilTiered(both, source);
    await startAndCatchUp(both);
    await untilTiered(both, target);
    const records = await source.read("orders");
    expect(await target.read("orders")).toEqual(records);
    for (const at of new Set(records.map(({ timestamp }) => timestamp - 1)))
      expect(await target.admin.listOffsets([{ ...ORDERS, at }])).toMatchObject([
        { offset: records.find(({ timestamp }) => timestamp >= at)?.offset },
      ]);
    await source.admin.deleteRecords([{ ...ORDERS, before: 23 }]);
    await both.finish();
    expect(await placed(target)).toEqual(await placed(source));
  }));

test("a tiered topic from a rehearsed move leaves no records in the next copy", () =>
  withOrders({ configs: TIERED, source: backedUp("source"), target: backedUp("target") }, async (both, source, target) => {
    await startAndCatchUp(both);
    await both.finish();
    await send(target, numbered(100, "rehearsal"));
    await untilTiered(both, target);
    await target.read("orders");
    await sendWithGaps(source);
    await target.admin.deleteTopics(["orders"]);
    both.start();
    await untilTiered(both, target);
    await caughtUp(both);
    expect(await placed(target)).toEqual(await placed(source));
  }));

test.each(["copying", "finished"])("the backup of a mirror that is %s is repaired and restored", (state) =>
  withOrders({ target: backedUp("target") }, async (both, source, target) => {
    await sendWithGaps(source);
    await source.admin.commitGroupOffsets("billing", [{ ...ORDERS, offset: 3 }]);
    await startAndCatchUp(both);
    if (state === "finished") await both.finish();
    await both.pause(3_000);
    const bucket = both.driver.objectStores.shared.bucket("memory://target");
    expect(bucket.keys("logs/")).not.toEqual([]);
    for (const key of bucket.keys("logs/")) bucket.delete(key);
    await target.admin.repairBackup();
    await both.until(async () =>
      expect(await target.admin.describeBackup()).toMatchObject({ working: false, behind: false, problems: [] }),
    );
    await restoreTarget(both);
    const before = await placed(source);
    expect(await placed(both.target)).toEqual(before);
    await send(state === "finished" ? both.target : source, ["next"]);
    await source.admin.commitGroupOffsets("billing", [{ ...ORDERS, offset: 4 }]);
    await both.finish();
    expect([await placed(both.target), await committed(both.target, "billing")]).toEqual([[...before, "81 next"], [4]]);
  }),
);

test("a share group gets each record once, across millions of empty offsets and a restart", () =>
  withOrders({ configs: IMPORTING }, async (both, source, target) => {
    const offsets = [0, 2e9, 4e9, 6e9];
    const gapAfter = (offset: number) => emptyBatch({ baseOffset: offset + 1, lastOffset: offset + 2e9 - 1, leaderEpoch: -1 });
    await fillSource(
      both,
      offsets.flatMap((offset) => [batchAt(offset, "job"), gapAfter(offset)]),
    );
    await startAndCatchUp(both);
    const done: number[] = [];
    await using worker = target.ottla.consumer({ shareGroup: "jobs", topics: ["orders"], offsetReset: "earliest" });
    void worker.run({
      retry: { attempts: 3 },
      eachRecord({ offset }, { attempt }) {
        if (offset === 0 && attempt === 1) throw new Error("on purpose");
        done.push(offset);
      },
    });
    await both.until(() => expect(done).toHaveLength(4));
    await both.pause(2_000);
    await target.cluster.machine(1).stop();
    await both.heal();
    await send(source, ["job"]);
    await both.until(() => expect(done.toSorted((one, other) => one - other)).toEqual([...offsets, 8e9]));
  }));

test("schema validation spares copied records, and applies after the finish", () =>
  withOrders({}, async (both, source, target) => {
    await send(source, ["plain"]);
    await source.admin.alterConfigs([{ resource: { topic: "orders" }, set: { "confluent.value.schema.validation": "true" } }]);
    await startAndCatchUp(both);
    await both.finish();
    await expect(send(target, ["rejected"])).rejects.toThrow("schema");
    expect(await placed(target)).toEqual(["0 plain"]);
  }));

test("a batch that cannot be decoded is copied, passed by a restart, and verified", () =>
  withOrders({ configs: IMPORTING }, async (both, source, target) => {
    const notGzip = batchAt(1, "b");
    notGzip.writeUInt16BE(1, field.attributes);
    notGzip.writeUInt32BE(crc32c(notGzip.subarray(field.attributes)), field.crc);
    await fillSource(both, [batchAt(0, "a"), notGzip]);
    await startAndCatchUp(both);
    both.kill();
    await send(source, ["c"]);
    await both.finish();
    await expect(target.read("orders")).rejects.toThrow("gzip");
    expect(await verify(both.route(), () => {})).toEqual([{ topic: "orders", equalRecords: 3, lag: 0, problems: [] }]);
  }));

test.each(["with", "without"])("a stream program moves %s its local state, while windows are open", (state) =>
  withOrders({}, async (both, source, target) => {
    await source.admin.createPartitions("orders", 2);
    await source.admin.createTopic({ name: "counts", partitions: 1 });
    const program = stream("orders", json<string>())
      .groupBy((user) => user)
      .window(tumbling("10s", { grace: "5m" }))
      .count()
      .to("counts");
    const startMs = Math.floor(both.driver.clock.wallMs() / 10_000) * 10_000 - 30_000;
    const expected = new Map<string, number>();
    const visit = async ({ ottla }: Site): Promise<void> => {
      await using producer = ottla.producer();
      for (let at = 0; at < 30; at++) {
        const [user, ms] = [`user${both.random.below(3)}`, both.random.below(30_000)];
        const start = startMs + ms - (ms % 10_000);
        const key = JSON.stringify({ key: user, start: new Date(start), end: new Date(start + 10_000) });
        expected.set(key, (expected.get(key) ?? 0) + 1);
        await producer.send("orders", { partition: at % 2, value: JSON.stringify(user), timestamp: startMs + ms });
      }
    };
    const work = async (site: Site, { cluster: stateFrom }: Site): Promise<void> => {
      const { disk, stores } = stateFrom.clients[0]!;
      const host = { ...site.cluster.clients[0]!, disk, stores };
      await using _ = await run(program, { ...site.cluster.access, host, logger: silentLogger, id: "p", stateDirectory: "/state" });
      await visit(site);
      await both.until(async () => {
        const results = await site.read("counts");
        expect(new Map(results.map(({ key, value }) => [key, Number(value)]))).toEqual(expected);
      });
    };
    both.start();
    await work(source, source);
    await visit(source);
    await both.finish();
    await work(target, state === "with" ? source : target);
  }),
);

test("the documented permissions are enough, also for the way back", () =>
  withOrders({ source: SECURED, target: SECURED }, async (both, source, target) => {
    const allowOnly = async ({ admin, cluster }: Site, rights: Partial<Record<Acl["resourceType"], Acl["operation"][]>>): Promise<void> => {
      const restart = async (superUser: string): Promise<void> => {
        cluster.machine(1).ownSettings = { ...SECURED.settings, "super.users": superUser };
        await cluster.machine(1).stop();
        await both.heal();
      };
      await restart("User:ANONYMOUS");
      await admin.deleteAcls([{ principal: "User:ANONYMOUS" }]);
      for (const resourceType of ["topic", "group", "cluster", "transactionalId"] as const)
        for (const operation of rights[resourceType] ?? []) {
          const resource = { topic: "*", group: "*", cluster: "kafka-cluster", transactionalId: "__ottla_mirror_back" }[resourceType];
          await admin.createAcls([{ principal: "User:ANONYMOUS", operation, resourceType, resource }]);
        }
      await restart("User:admin");
    };
    await send(source, ["a", "b"]);
    await source.admin.deleteRecords([{ ...ORDERS, before: 1 }]);
    await source.admin.commitGroupOffsets("billing", [{ ...ORDERS, offset: 1 }]);
    await source.admin.alterQuotas([{ user: "ann", limits: { producer_byte_rate: 1_000_000 } }]);
    await allowOnly(source, { topic: ["read", "describeConfigs"], group: ["describe"], cluster: ["describe", "describeConfigs"] });
    await allowOnly(target, { topic: ["all"], group: ["read"], cluster: ["alter", "alterConfigs"] });
    await startAndCatchUp(both);
    expect(await both.finish()).toMatchObject({ topics: ["orders"], groups: [{ state: "ready" }] });
    expect(both.notices.filter((text) => !text.startsWith("Only the target has these ACLs"))).toEqual([]);
    both.kill();
    await send(target, ["c"]);
    await allowOnly(source, { topic: ["create", "read", "write", "alter", "alterConfigs"], group: ["read"], transactionalId: ["write"] });
    const back = await copyBack(both.routeBack(), { onNotice: () => {}, onRecords: () => {} });
    expect(back).toMatchObject({ topics: [{ copiedRecords: 1, problem: null }], groups: [{ state: "ready" }] });
  }));

test("a stream program does not use local state that is ahead of the cluster it has failed over to", () =>
  withOrders({}, async (both, source, target) => {
    const program = stream("orders", json<string>())
      .groupBy((user) => user)
      .count()
      .to("counts");
    const { disk, stores } = source.cluster.clients[0]!;
    const count = async (site: Site, users: readonly string[], stateDirectory = "/state") => {
      await using _ = await run(program, {
        ...site.cluster.access,
        host: { ...site.cluster.clients[0]!, disk, stores },
        logger: false,
        id: "p",
        stateDirectory,
      });
      await both.pause(4_000);
      for (const user of users) await send(site, [JSON.stringify(user)]).then(() => both.pause(700));
    };
    const restart = ({ cluster }: Site) =>
      cluster
        .machine(1)
        .stop()
        .then(() => both.heal());
    await source.admin.createTopic({ name: "counts", partitions: 1 });
    await count(source, ["ann", "ann", "ann"]);
    await startAndCatchUp(both);
    both.kill();
    await both.pause(5_000);
    await restart(source);
    await count(source, ["ann", "ann"]);
    await failOver(both.route().target, () => true);
    await count(target, ["bob", "bob", "bob", "bob"], "/other");
    await restart(target);
    await count(target, ["ann"]);
    expect(Object.fromEntries((await target.read("counts")).map(({ key, value }) => [key, value]))).toEqual({ ann: "4", bob: "4" });
  }));
