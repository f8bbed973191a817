import { writeWhole } from "@ottla/host";
import { restoreCluster } from "@ottla/node";
import { accessOperations, type pb, resourceTypes } from "@ottla/protocol";
import { loadNodeConfig } from "@ottla/settings";
import { describe, expect, test } from "vitest";
import { Machines, SOURCE } from "./machines.test.kit.ts";
import { batch, type Fact, SOURCE_EPOCH, topicIdOf, writeBackup, type WrittenTopic } from "./written-backup.test.kit.ts";

const orders: WrittenTopic = { name: "orders", extents: [[batch(0, ["a", "b"])], [batch(2, ["c"])]] };
const ORDERS = ["0=a", "1=b", "2=c"];

/** 40 extents of 64 KiB. */
const large: WrittenTopic = { name: "large", extents: Array.from({ length: 40 }, (_, at) => [batch(at, [String(at).padEnd(1 << 16)])]) };
const LARGE = large.extents.map((_, at) => `${at}=${at}`);

const offset = (group: string, at: number, topic = 0): Fact => ({
  case: "offset",
  value: { group, topicId: topicIdOf(topic), partition: 0, offset: at, leaderEpoch: 7, metadata: "", commitTimeMs: 1, retentionMs: 0 },
});

describe("the logs", () => {
  test("keep their offsets, from the restore point's start offset to its end offset", async () => {
    await using at = new Machines();
    await writeBackup(at.stores, [
      { ...orders, name: "trimmed", cut: { startOffset: 1 } },
      { name: "gaps", extents: [[batch(10, ["a"])], 20, [batch(20, ["b"]), batch(25, ["c"])], 30], cut: { startOffset: 10 } },
      { name: "expired", extents: [], cut: { startOffset: 50, endOffset: 50 } },
      { name: "new", extents: [] },
    ]);
    expect(await at.restore()).toMatchObject({ topics: 4, partitions: 4, sourceClusterId: "source", warnings: [] });
    await at.start([1]);
    const read: Record<string, string[]> = {};
    for (const topic of ["trimmed", "gaps", "expired", "new"]) {
      await at.clock.run(at.client().producer().send(topic, { value: "next" }));
      read[topic] = await at.read(topic);
    }
    expect(read).toEqual({
      trimmed: ["1=b", "2=c", "3=next"],
      gaps: ["10=a", "20=b", "25=c", "30=next"],
      expired: ["50=next"],
      new: ["0=next"],
    });
    expect(at.warnings).toEqual([]);
  });

  test("have only the transactions that were committed before the barrier, and none stays open", async () => {
    await using at = new Machines();
    const names = ["committed", "aborted", "undecided", "next one", "other partition", "unlisted"];
    const markers = (producerId: number, changes: Partial<pb.MarkersRecord> = {}): Fact => {
      const partitions = [{ topicId: topicIdOf(0), partitions: [0] }];
      return {
        case: "markers",
        value: {
          producerId,
          producerEpoch: 0,
          number: 1,
          fencedNumber: undefined,
          committed: true,
          transactionalId: "t",
          partitions,
          ...changes,
        },
      };
    };
    const transactions = [0, 1, 2, 3, 4].map((producerId) => ({ producerId, producerEpoch: 0, lastEnded: producerId === 3 ? 1 : 0 }));
    const extents = [[...names.map((name, id) => batch(id, [name], id)), batch(6, ["plain"])]];
    const facts = [markers(0), markers(1, { committed: false }), markers(3), markers(4, { partitions: [] })];
    await writeBackup(at.stores, [{ name: "t", extents, cut: { transactions } }], { facts });
    await at.restore({ voters: [1] });
    await at.start([1]);
    expect(await at.read("t")).toEqual(["0=committed", "6=plain"]);
    const admin = at.client().admin();
    const [end] = await at.clock.run(admin.listOffsets([{ topic: "t", partition: 0, at: "latest" }], { isolation: "read_committed" }));
    expect(end?.offset).toBe(13);
  });

  test("are whole if their topic became tiered between the barrier and the cut", async () => {
    await using at = new Machines();
    const remoteStorageUrl = "memory://restored";
    await writeBackup(at.stores, [{ ...orders, tiered: true }]);
    await at.restore({ remoteStorageUrl });
    await at.start([1], [1], { "remote.storage.url": remoteStorageUrl });
    await at.clock.advance(10_000);
    expect(await at.read("orders")).toEqual(ORDERS);
  });

  test("of a stream application's task-times topic are restored empty", async () => {
    await using at = new Machines();
    const compacted = { ...orders, configs: { "cleanup.policy": "compact" } };
    const topics = [orders, ...["app-program", "app-task-times", "other-task-times"].map((name) => ({ ...compacted, name }))];
    await writeBackup(at.stores, topics, { facts: [offset("app", 1), offset("other", 1)] });
    await at.restore();
    await at.start([1]);
    expect([await at.read("app-task-times"), await at.read("other-task-times")]).toEqual([[], ORDERS]);
  });
});

describe("the cluster", () => {
  test("has no group ahead of its log, keeps old offsets, and says where it came from", async () => {
    await using at = new Machines();
    await writeBackup(at.stores, [orders], { facts: [offset("behind", 1), offset("ahead", 9)] });
    await at.restore();
    await at.start([1]);
    await at.clock.advance(700_000);
    const admin = at.client().admin();
    const offsets = await at.clock.run(Promise.all(["behind", "ahead"].map((group) => admin.fetchGroupOffsets(group))));
    expect(offsets.flat().map((each) => each.offset)).toEqual([1, 3]);
    const [topic] = await at.clock.run(admin.describeTopics(["orders"]));
    expect(topic?.partitions[0]?.leaderEpoch).toBeGreaterThan(SOURCE_EPOCH + 1000);
    const [first] = await at.clock.run(admin.describeEvents());
    expect(first?.text).toBe(
      "The cluster was restored onto node 1 from memory://source: restore point 5 of 1970-01-01T00:00:05.000Z, of cluster source",
    );
  });

  test.each([1, 2])(
    "grows from node %i to three voters and to the source's replicas, although the empty nodes start first",
    async (nodeId) => {
      await using at = new Machines();
      const ids = [1, 2, 3];
      const configs = { "unclean.leader.election.enable": "true" };
      await writeBackup(at.stores, [
        { ...orders, replicas: [3, 1, 2], configs },
        { ...orders, name: "single", replicas: [3], configs },
      ]);
      await at.restore({ nodeId, voters: ids });
      const others = ids.filter((id) => id !== nodeId);
      const waiting = at.starting(others, ids);
      await at.clock.advance(20_000);
      await at.clock.run(Promise.all([waiting, at.starting([nodeId], ids)]));
      await at.clock.advance(20_000);
      const admin = at.client().admin();
      const { members } = await at.clock.run(admin.describeQuorum());
      expect(members.map(({ voter }) => voter)).toEqual([true, true, true]);
      const topics = await at.clock.run(admin.describeTopics(["orders", "single"]));
      expect(topics.map(({ partitions: [one] }) => [one?.replicas, one?.inSyncReplicas.toSorted()])).toEqual([
        [[3, 1, 2], ids],
        [[3], [3]],
      ]);
      at.crash(nodeId);
      await at.clock.advance(20_000);
      const ottla = at.client("node-3:9093");
      expect([await at.read("orders", ottla), await at.read("single", ottla)]).toEqual([ORDERS, ORDERS]);
    },
  );

  test("can be read before the other nodes have started", async () => {
    await using at = new Machines();
    await writeBackup(at.stores, [{ ...orders, replicas: [1, 2, 3] }]);
    await at.restore({ voters: [1, 2, 3] });
    await at.start([1], [1, 2, 3]);
    expect(await at.read("orders")).toEqual(ORDERS);
    await at.clock.advance(10_000);
    expect(at.warnings.filter((text) => text.includes("correct controller.quorum.voters"))).toEqual([]);
  });

  test("elects no empty broker while the restored one is away, even if the topic allows unclean elections", async () => {
    await using at = new Machines();
    await writeBackup(at.stores, [{ ...orders, replicas: [2, 1], configs: { "unclean.leader.election.enable": "true" } }]);
    await at.restore({ brokers: [1, 2] });
    await at.start([1], [1], { "process.roles": "controller" });
    await at.start([2], [1]);
    await at.clock.advance(600_000);
    at.crash(1);
    await at.start([1]);
    expect(await at.read("orders")).toEqual(ORDERS);
  });

  test("replicates a log that ends with offsets whose records are lost", async () => {
    await using at = new Machines();
    await writeBackup(at.stores, [{ ...orders, replicas: [1, 2], extents: [...orders.extents, 10] }]);
    await at.restore({ brokers: [1, 2] });
    await at.start([1, 2], [1]);
    await at.clock.advance(10_000);
    const [topic] = await at.clock.run(at.client().admin().describeTopics(["orders"]));
    expect(topic?.partitions[0]?.inSyncReplicas).toEqual([1, 2]);
  });

  test("of one node accepts writes to a topic that had three replicas", async () => {
    await using at = new Machines();
    await writeBackup(at.stores, [{ ...orders, replicas: [2, 3, 4], configs: { "min.insync.replicas": "2" } }]);
    expect((await at.restore()).warnings).toEqual([expect.stringContaining("The replication factor of orders is lowered to 1")]);
    await at.start([1]);
    await at.clock.run(at.client().producer().send("orders", { value: "d" }));
    expect(await at.read("orders")).toEqual([...ORDERS, "3=d"]);
  });
});

describe("a cluster that is restored from a secured one", () => {
  const rule = { resourceType: resourceTypes.topic, resource: "orders", prefixed: false, principal: "User:alice", host: "*", deny: false };
  const acl: Fact = { case: "acl", value: { acl: { ...rule, operation: accessOperations.read } } };
  const key = new Uint8Array(32);
  const user: Fact = {
    case: "credential",
    value: { user: "alice", mechanism: 1, salt: key, storedKey: key, serverKey: key, iterations: 4096 },
  };
  const LOGIN = { "grpc.security.protocol": "SASL_PLAINTEXT" };
  const AUTHORIZER = { "authorizer.class.name": "acl" };

  test("is announced by the restore, unless the node's settings have the authorizer", async () => {
    const warningsWith = async (flags: Record<string, string>): Promise<readonly string[]> => {
      await using at = new Machines();
      await writeBackup(at.stores, [orders], { facts: [acl] });
      return (await at.restore({ config: loadNodeConfig({ flags }).config })).warnings;
    };
    expect(await warningsWith({})).toEqual([expect.stringContaining("authorizer.class.name")]);
    expect(await warningsWith(AUTHORIZER)).toEqual([]);
  });

  test.each([
    { has: "ACLs", facts: [acl, user], refused: [{}, LOGIN], accepted: [AUTHORIZER] },
    { has: "users", facts: [user], refused: [{}], accepted: [LOGIN, AUTHORIZER] },
  ])("with $has starts open only if the operator says so, also at a later start", async ({ has, facts, refused, accepted }) => {
    await using at = new Machines();
    await writeBackup(at.stores, [orders], { facts });
    await at.restore();
    for (const settings of accepted) {
      for (const open of refused)
        await expect(at.start([1], [1], open)).rejects.toThrow(new RegExp(`a cluster with ${has}.*--authorizer-class-name=`));
      await at.start([1], [1], settings);
      at.crash(1);
    }
    await expect(at.start([1])).rejects.toThrow("security settings");
    await at.start([1], [1], { "authorizer.class.name": "" });
    expect(await at.read("orders")).toEqual(ORDERS);
  });
});

describe.each([undefined, "memory://new"])("records past their retention, with the new store %s,", (remoteStorageUrl) => {
  test("are kept for an hour after a late first start, and then the topic's own retention continues", async () => {
    await using at = new Machines();
    const configs = { "retention.ms": "60000", "retention.bytes": "1000000" };
    await writeBackup(at.stores, [
      orders,
      { ...orders, name: "compacted", configs: { ...configs, "cleanup.policy": "compact" } },
      { name: "empty", extents: [], configs },
      { ...orders, name: "plain", configs },
      { ...orders, name: "tiered", configs: { ...configs, "remote.storage.enable": "true" }, tiered: true },
    ]);
    await at.clock.advance(120_000);
    const { warnings } = await at.restore({ remoteStorageUrl });
    await at.clock.advance(2 * 86_400_000);
    await at.start([1], [1], { "remote.storage.url": remoteStorageUrl ?? "" });
    await at.clock.advance(400_000);
    expect([await at.read("plain"), await at.read("tiered")]).toEqual([ORDERS, ORDERS]);
    expect(warnings).toEqual([
      expect.stringMatching(
        /^Topic plain has .* deleted 1 h after the cluster has started.*: ottla topic alter plain --set retention.ms=-1$/,
      ),
      expect.stringMatching(/^Topic tiered has /),
    ]);
    const holdsOf = async (): Promise<unknown> => (await at.clock.run(at.client().admin().describeHealth())).shareGroupHolds;
    expect(await holdsOf()).toEqual(expect.arrayContaining(["plain", "tiered"].map((topic) => ({ group: "", topic, reason: "paused" }))));
    await at.clock.advance(3_600_000);
    expect([await at.read("plain"), await at.read("tiered"), await holdsOf()]).toEqual([[], [], undefined]);
  });
});

test("records past the default retention or beyond retention.bytes are kept too", { tags: "slow" }, async () => {
  await using at = new Machines();
  const configs = { "retention.ms": "-1", "retention.bytes": "1", "segment.bytes": "1048576" };
  await writeBackup(at.stores, [orders, { ...large, configs }]);
  await at.clock.advance(30 * 86_400_000);
  const { warnings } = await at.restore();
  await at.start([1]);
  await at.clock.advance(400_000);
  expect([await at.read("orders"), await at.read("large")]).toEqual([ORDERS, LARGE]);
  expect(warnings).toEqual([
    expect.stringMatching(/ottla topic alter large --set retention.bytes=-1$/),
    expect.stringMatching(/ottla topic alter orders --set retention.ms=-1$/),
  ]);
});

describe("an interrupted restore", () => {
  test("keeps the node from starting, and continues on its own point without downloading again", async () => {
    await using at = new Machines();
    await writeBackup(at.stores, [large]);
    const stop = new AbortController();
    const onProgress = ({ doneBytes }: { doneBytes: number }): void => void (doneBytes > 30 << 16 && stop.abort(new Error("stopped")));
    await expect(at.restore({ signal: stop.signal, onProgress })).rejects.toThrow(/^stopped$/);
    await expect(at.start([1])).rejects.toThrow("its restore has not finished");
    await writeBackup(at.stores, [orders], { barrier: 6, timeMs: 6_000 });
    await expect(at.restore({ untilMs: 6_000 })).rejects.toMatchObject({
      code: "UNFINISHED_RESTORE",
      message: expect.stringContaining("it was started from another restore point"),
    });
    await expect(at.restore({ host: at.host(1), nodeId: 2 })).rejects.toThrow("it is for node 1, not for node 2");
    at.stores.bytes.get = 0;
    await at.restore();
    expect(at.stores.bytes.get).toBeLessThan(11 << 16);
    await at.start([1]);
    expect(await at.read("large")).toEqual(LARGE);
  });

  test("survives a power failure at any time", async () => {
    const open = { name: "t", extents: [[batch(5, ["a", "b"])], 9, [batch(9, ["c"], 1), batch(10, ["d"])]], cut: { startOffset: 6 } };
    for (let afterMs = 0, isDone = false; !isDone; afterMs += Number(process.env["SWEEP_STRIDE"]) > 1 ? 7 : 1) {
      await using at = new Machines();
      await writeBackup(at.stores, [open]);
      at.host(1).disk.latencyMs = () => 1;
      const attempt = { isDone: false };
      restoreCluster(at.restoreOptions()).then(
        () => (attempt.isDone = true),
        () => {},
      );
      await at.clock.advance(afterMs);
      ({ isDone } = attempt);
      at.crash(1);
      const { disk } = at.host(1);
      if ((await at.clock.run(disk.exists("/data/restore.json"))) || !(await at.clock.run(disk.exists("/data/meta.properties"))))
        await at.restore();
      await at.start([1]);
      await at.clock.run(at.client().producer().send("t", { value: "e" }));
      expect([afterMs, await at.read("t")]).toEqual([afterMs, ["6=b", "10=d", "12=e"]]);
    }
  });

  test("is not caused by a short outage of the store, which is never written", async () => {
    await using at = new Machines();
    await writeBackup(at.stores, [large]);
    let requests = 0;
    at.stores.fault = ({ kind }) => (kind === "put" || kind === "remove" ? "refuse" : requests++ % 3 === 0 ? "fail" : null);
    await at.restore();
    await at.start([1]);
    expect(await at.read("large")).toEqual(LARGE);
  });
});

describe("a restore is rejected", () => {
  test("for a directory that is not empty, which stays as it is", async () => {
    await using at = new Machines();
    await writeBackup(at.stores, [orders]);
    const { disk } = at.host(1);
    await at.clock.run(disk.makeDirectory("/data").then(() => writeWhole(disk, "/data/notes", new Uint8Array(1))));
    await expect(at.restore()).rejects.toMatchObject({
      code: "UNUSABLE_TARGET",
      message: expect.stringContaining("Cannot restore into /data: it is not empty (notes)"),
    });
    expect(await at.clock.run(disk.list("/data"))).toEqual(["notes"]);
  });

  test("without a restore point at that time", async () => {
    await using at = new Machines();
    await expect(at.restore()).rejects.toMatchObject({
      code: "NO_RESTORE_POINT",
      message: expect.stringContaining("There is no backup in memory://source"),
    });
    await writeBackup(at.stores, [orders]);
    await writeBackup(at.stores, [orders], { barrier: 6, timeMs: 6_000 });
    await expect(at.restore({ untilMs: 4_999 })).rejects.toThrow("there are 2, from 1970-01-01T00:00:05.000Z to 1970-01-01T00:00:06.000Z");
    expect((await at.restore({ untilMs: 5_999 })).point).toEqual({ barrier: 5, timeMs: 5_000 });
  });

  test("on a disk that is too small", async () => {
    await using at = new Machines();
    await writeBackup(at.stores, [{ ...large, configs: { "remote.storage.enable": "true" }, tiered: true }]);
    at.host(1, 10 << 20);
    await expect(at.restore()).rejects.toThrow(/needs 3 MiB for records and 8 MiB to spare .* 10 MiB are free.*--remote-storage-url/);
    expect(await at.clock.run(at.host(1).disk.exists("/data"))).toBe(false);
  });

  test.each(["damage", "delete"] as const)("with the name of an object after a %s", async (harm) => {
    await using at = new Machines();
    await writeBackup(at.stores, [orders, large]);
    const bucket = at.stores.bucket(SOURCE);
    const key = bucket.keys("logs/02").find((each) => (bucket.get(each)?.length ?? 0) > 1 << 16) ?? "";
    bucket[harm](key);
    await expect(at.restore()).rejects.toThrow(new RegExp(`^Cannot restore partition large-0: .*${key}`));
  });

  test("for a point of a newer version", async () => {
    await using at = new Machines();
    await writeBackup(at.stores, [orders], { facts: [{ case: "feature", value: { name: "metadata.version", level: 999 } }] });
    await expect(at.restore()).rejects.toThrow("start a version that supports level 999");
  });

  test("for a new store that is the source, or is not empty", async () => {
    await using at = new Machines();
    await writeBackup(at.stores, [orders]);
    await expect(at.restore({ remoteStorageUrl: SOURCE })).rejects.toThrow("it is the backup that is being restored");
    at.stores.bucket("memory://used").put("photo", new Uint8Array(1));
    await expect(at.restore({ remoteStorageUrl: "memory://used" })).rejects.toThrow("it is not empty (photo)");
  });
});
