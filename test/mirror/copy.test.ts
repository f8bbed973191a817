import { listOffsets } from "@ottla/client/internal";
import { failOver, finish, Mirror, mirrorMetrics, verify } from "@ottla/mirror";
import { expect, test, vi } from "vitest";
import {
  caughtUp,
  COMPACTED,
  numbered,
  ORDERS,
  placed,
  send,
  startAndCatchUp,
  transact,
  untilNotice,
  untilStatus,
  withOrders,
} from "./mirror.test.kit.ts";
import { TwoClusters } from "./simulated/two-clusters.ts";

const SECURED = {
  settings: { "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS" },
};
const SMALL = { "segment.bytes": "1024" };
const MAX_TIMESTAMP = -3;
const LARGE = `k=${"x".repeat(1_000)}`;

test("committed records keep their offsets, and the topic its id", () =>
  withOrders({}, async (both, source, target) => {
    await transact(source, ["a", "b"], "commit");
    await transact(source, ["x"], "abort");
    both.start();
    await send(source, ["c"]);
    await transact(source, numbered(500), "abort");
    await caughtUp(both);
    expect(await placed(target)).toEqual(["0 a", "1 b", "5 c"]);
    expect(await target.read("orders")).toEqual(await source.read("orders"));
    expect((await target.admin.describeTopics())[0]?.id).toBe((await source.admin.describeTopics())[0]?.id);
    expect(await verify(both.route(), () => {})).toEqual([{ topic: "orders", equalRecords: 3, lag: 0, problems: [] }]);
    await both.finish();
    await send(target, ["d"]);
    expect((await placed(target)).at(-1)).toBe("507 d");
  }));

test("new topics, added partitions and a log start within a batch follow", () =>
  withOrders({}, async (both, source, target) => {
    await source.ottla.producer().sendAll(
      "orders",
      numbered(4).map((value) => ({ value })),
    );
    await source.admin.deleteRecords([{ ...ORDERS, before: 2 }]);
    await startAndCatchUp(both);
    await source.admin.createTopic({ name: "later", partitions: 1 });
    await source.admin.createPartitions("orders", 2);
    await source.ottla.producer().send("orders", { partition: 1, value: "added" });
    await send(source, ["new"], "later");
    await both.until(async () =>
      expect([await placed(target), await placed(target, "later")]).toEqual([["2 n2", "3 n3", "0 added"], ["0 new"]]),
    );
  }));

test("the target's shorter default retention deletes nothing, before or after the finish", () =>
  withOrders(
    { configs: { ...SMALL, "min.insync.replicas": "2" }, target: { settings: { "log.retention.ms": 1_000 } } },
    async (both, source, target) => {
      await send(source, numbered(40));
      await startAndCatchUp(both);
      await both.finish();
      await both.pause(10_000);
      expect(await placed(target)).toHaveLength(40);
      await untilNotice(both, "min.insync.replicas=2 is not copied");
    },
  ));

const WEEK_MS = 7 * 86_400_000;

test.each([
  { target: "has a shorter retention", settings: { "log.retention.ms": 60_000 }, changes: [], left: 1 },
  { target: "has seven days in its configuration", settings: { "log.retention.hours": 168 }, changes: [], left: 1 },
  { target: "has the default", settings: {}, changes: [86_400_000, null], left: 1 },
  { target: "has the default", settings: {}, changes: [WEEK_MS, null], left: 1 },
  { target: "has a shorter retention", settings: { "log.retention.ms": 60_000 }, changes: [WEEK_MS], left: 0 },
])("a target that $target keeps $left old jobs if the source's retention.ms was changed to $changes", ({ settings, changes, left }) =>
  withOrders({ target: { settings: { ...settings, "log.retention.check.interval.ms": 1_000 } } }, async (both, _source, target) => {
    await startAndCatchUp(both);
    for (const ms of changes) {
      await both.route().source.setTopic("orders", { "retention.ms": ms === null ? null : String(ms) });
      await both.pause(3_000);
    }
    await both.finish();
    await target.admin.resetShareGroup("senders", [{ ...ORDERS, offset: 0 }]);
    await target.ottla.producer().send("orders", { value: "job", timestamp: both.route().target.clock.wallMs() - 2 * WEEK_MS });
    await both.pause(3_000);
    expect(await placed(target)).toHaveLength(left);
  }),
);

test("a mirror gets the added partitions of its source, although ordered jobs wait in the target", () =>
  withOrders({}, async (both, source, target) => {
    await send(source, ["a"]);
    await startAndCatchUp(both);
    await target.admin.alterGroupConfigs("senders", { "share.order": "key" });
    await target.admin.resetShareGroup("senders", [{ ...ORDERS, offset: 0 }]);
    await source.admin.createPartitions("orders", 2);
    await both.until(async () => expect((await target.admin.describeTopics(["orders"]))[0]?.partitions).toHaveLength(2));
  }));

test("a mirror deletes no expired records by itself", () =>
  withOrders({ configs: { ...SMALL, "retention.ms": "5000" } }, async (both, source, target) => {
    await send(source, numbered(40));
    await startAndCatchUp(both);
    both.kill();
    await both.until(async () => expect(await placed(source)).toEqual([]));
    await both.pause(5_000);
    expect(await placed(target)).toHaveLength(40);
    both.start();
    await both.until(async () => expect(await placed(target)).toEqual([]));
  }));

test("producers that move early wait for the finish, and an aborted transaction takes no offset", () =>
  withOrders({}, async (both, source, target) => {
    await startAndCatchUp(both);
    const impatient = target.ottla.producer({ transactionalId: "early", deliveryTimeoutMs: 1_000 });
    await expect(impatient.transaction((transaction) => transaction.send("orders", { value: "x" }))).rejects.toThrow("ottla mirror finish");
    const early = send(target, ["b", "c"]);
    await both.pause(2_000);
    await send(source, ["a"]);
    await both.finish();
    await early;
    expect(await placed(target)).toEqual(["0 a", "1 b", "2 c"]);
  }));

test("the finish waits for an open transaction, and needs no running mirror", () =>
  withOrders({}, async (both, source, target) => {
    await startAndCatchUp(both);
    both.kill();
    await source.ottla.producer({ transactionalId: "slow" }).transaction(async (transaction) => {
      await transaction.send("orders", { value: "a" });
      await expect(both.finish([], 3_000)).rejects.toThrow("open transaction at offset 0");
    });
    expect(await both.finish()).toEqual({ topics: ["orders"], warnings: [], groups: [] });
    expect(await placed(target)).toEqual(["0 a"]);
  }));

test("records that reach the source after the finish are reported", () =>
  withOrders({}, async (both, source, target) => {
    await startAndCatchUp(both);
    await both.finish();
    await send(source, ["late"]);
    await untilStatus(both, {
      topics: [{ state: "finished", lag: 1, problem: expect.stringContaining("beyond the point where the mirror was finished") }],
    });
    await untilNotice(both, "the source has newer records");
    await expect(both.finish()).rejects.toThrow(/written to after the finish.* produce the missing records/s);
    expect(await placed(target)).toEqual([]);
  }));

test("a failover needs no source", () =>
  withOrders({}, async (both, source, target) => {
    await send(source, ["a"]);
    const mirror = both.start();
    await caughtUp(both);
    source.cluster.machine(1).kill();
    await both.pause(10_000);
    const lag = mirrorMetrics(mirror).find(({ name }) => name === "ottla_mirror_lag_seconds");
    expect(lag?.values).toEqual([{ labels: { topic: "orders" }, value: expect.toSatisfy((seconds) => seconds >= 10) }]);
    expect(await failOver(both.route().target, () => true)).toEqual(["orders"]);
    await send(target, ["b"]);
    expect(await placed(target)).toEqual(["0 a", "1 b"]);
  }));

test("the rate limits the copy", () =>
  withOrders({}, async (both, source) => {
    await send(source, numbered(100, `k=${"x".repeat(1_000)}`));
    const mirror = both.start(0, { bytesPerSecond: 10_000 });
    await both.pause(5_000);
    expect(mirror.copiedBytes).toBeGreaterThan(40_000);
    expect(mirror.copiedBytes).toBeLessThan(55_000);
  }));

test("a topic from a rehearsed move is deleted, and copied again once a broker that was down has removed its logs", () =>
  withOrders({ target: { nodes: 3 } }, async (both, source, target) => {
    await send(source, ["a"]);
    await startAndCatchUp(both);
    await both.finish();
    await send(target, ["rehearsal"]);
    await send(source, ["b"]);
    await target.cluster.machine(3).stop();
    await target.admin.deleteTopics(["orders"]);
    both.start();
    await untilNotice(both, "brokers [3] have yet to remove");
    await both.heal();
    await caughtUp(both);
    expect(await placed(target)).toEqual(["0 a", "1 b"]);
  }));

test("quotas are copied, and users are listed", () =>
  withOrders({}, async (both, source, target) => {
    await source.admin.alterQuotas([{ user: "ann", limits: { producer_byte_rate: 1_000_000 } }]);
    await source.admin.setPasswords([{ name: "ann", password: "a long password" }]);
    both.start();
    await untilStatus(both, { notes: [expect.stringMatching(/create these users.*"ann"/)] });
    expect(await target.admin.listQuotas()).toEqual(await source.admin.listQuotas());
  }));

/** Long enough for the mirror to compare the ACLs and users once. */
const ACCESS_ROUND_MS = 12_000;
const READ = { operation: "read", resourceType: "topic", resource: "shop.", prefixed: true } as const;

test("an ACL or user that the source removes is removed in the standby, but not what its operator and the mirror need", () =>
  withOrders({ source: SECURED, target: SECURED }, async (both, source, target) => {
    const administers = { principal: "User:operator", operation: "alter", resourceType: "cluster", resource: "kafka-cluster" } as const;
    const copied = ["User:ann", "User:ANONYMOUS"].map((principal) => ({ ...READ, principal }));
    const usersNamed = (...names: string[]) => names.map((name) => ({ name, password: "a long password" }));
    const principals = async () => (await target.admin.describeAcls()).acls.map(({ principal }) => principal).toSorted();
    await source.admin.createAcls([...copied, administers]);
    await source.admin.setPasswords(usersNamed("ann", "operator"));
    await target.admin.createAcls([administers, { ...READ, principal: "User:auditor" }]);
    await target.admin.setPasswords(usersNamed("ann", "auditor", "operator"));
    await startAndCatchUp(both);
    await both.until(async () => expect(await principals()).toContain("User:ann"));
    await both.pause(1_000);

    // The mirror is down while the source changes.
    both.kill();
    await source.admin.deleteAcls([...copied, administers]);
    await source.admin.deleteUsers(["ann", "operator"]);
    both.start();
    await both.until(async () => expect((await target.admin.listUsers()).map(({ name }) => name)).toEqual(["auditor", "operator"]));
    expect(await principals()).toEqual(["User:ANONYMOUS", "User:auditor", "User:operator"]);
    await untilStatus(both, { notes: [expect.stringMatching(/Only the target.*User:auditor/)] });
  }));

test("a password that changes only in the source does not stay valid in the standby, except that of its super user", () => {
  const withAdmin = { settings: { ...SECURED.settings, "super.users": "User:ANONYMOUS;User:admin" } };
  return withOrders({ source: SECURED, target: withAdmin }, async (both, source, target) => {
    const passwords = (password: string, ...names: string[]) => names.map((name) => ({ name, password }));
    const users = async () => (await target.admin.listUsers()).map(({ name }) => name);
    for (const { admin } of [source, target]) await admin.setPasswords(passwords("the old one", "admin", "ann", "bo", "cy"));
    await startAndCatchUp(both);
    await both.pause(ACCESS_ROUND_MS);
    // The operator changes the password of bo in the standby first.
    await target.admin.setPasswords(passwords("the new one", "bo"));
    await both.pause(ACCESS_ROUND_MS);
    await source.admin.setPasswords(passwords("the new one", "admin", "ann", "bo"));
    await both.pause(ACCESS_ROUND_MS);
    expect(await users()).toEqual(["admin", "bo", "cy"]);
    await untilNotice(both, 'so change them in the target with `ottla user set`: "admin"');

    await target.admin.setPasswords(passwords("the new one", "ann"));
    await both.pause(ACCESS_ROUND_MS);
    expect(await users()).toEqual(["admin", "ann", "bo", "cy"]);
  });
});

test("once a topic has moved to the target, an ACL that the source removes stays there", () =>
  withOrders({ source: SECURED, target: SECURED }, async (both, source, target) => {
    const acl = { ...READ, principal: "User:ann" };
    await source.admin.createAcls([acl]);
    await startAndCatchUp(both);
    await both.finish();
    both.kill();
    await source.admin.createTopic({ name: "later", partitions: 1 });
    await source.admin.deleteAcls([acl]);
    both.start();
    await untilNotice(both, "Only the target has these ACLs");
    expect((await target.admin.describeAcls()).acls).toMatchObject([acl]);
  }));

test("a source that sends nothing for its last offsets has compacted them, or is reported", () =>
  withOrders({ configs: COMPACTED }, async (both, source) => {
    await source.admin.createTopic({ name: "plain", partitions: 1 });
    const { cluster } = both.start().route.source;
    await caughtUp(both);
    vi.spyOn(cluster, "isOttla", "get").mockReturnValue(false);
    const { transport } = cluster.connection(1)!;
    const fetch = transport.fetch.bind(transport);
    transport.fetch = async (...args) => {
      const response = await fetch(...args);
      return { ...response, partitions: response.partitions.map((each) => ({ ...each, records: new Uint8Array() })) };
    };
    await both.pause(1_000);
    for (const topic of ["orders", "plain"]) await send(source, ["k="], topic);
    await untilNotice(both, '"plain" is not being copied: partition 0: the source sends no records from offset 0');
    await untilStatus(both, { topics: [{ lag: 0 }, { lag: 1 }] });
  }));

test("a busy partition does not hide one for which the source sends nothing", () =>
  withOrders({}, async (both, source) => {
    const { cluster } = both.start().route.source;
    await caughtUp(both);
    const { transport } = cluster.connection(1)!;
    const fetch = transport.fetch.bind(transport);
    // Two of the three transfers stay occupied, as by a backlog, so the later topics share their fetches.
    transport.fetch = vi.fn<typeof fetch>(() => new Promise(() => {}));
    await both.until(() => expect(transport.fetch).toHaveBeenCalledTimes(1));
    await source.admin.createTopic({ name: "second", partitions: 1 });
    await both.until(() => expect(transport.fetch).toHaveBeenCalledTimes(2));
    transport.fetch = async (request, options) => {
      await both.pause(200);
      if (request().partitions.length > 1) await send(source, ["more"], "busy");
      const response = await fetch(request, options);
      for (const each of response.partitions) if (Buffer.from(each.records).includes("withheld")) each.records = new Uint8Array();
      return response;
    };
    for (const name of ["busy", "plain"]) await source.admin.createTopic({ name, partitions: 1 });
    await send(source, ["withheld"], "plain");
    await untilNotice(both, '"plain" is not being copied: partition 0: the source sends no records from offset 0');
  }));

test("records that the target loses in a quiet partition are copied again", () =>
  withOrders({ target: { settings: { "log.flush.policy": "os" } } }, async (both, source, target) => {
    await startAndCatchUp(both);
    await send(source, numbered(5));
    await caughtUp(both);
    await both.pause(1_000);
    target.cluster.machine(1).losePower("none");
    await both.heal();
    await caughtUp(both);
    expect(await placed(target)).toHaveLength(5);
  }));

test("records from a rehearsed move do not reappear from a broker that missed their reassignment and deletion", () =>
  withOrders({ target: { nodes: 3 } }, async (both, source, target) => {
    const all = [0, 1, 2];
    await source.admin.createPartitions("orders", all.length);
    await startAndCatchUp(both);
    await both.finish();
    await target.ottla.producer().sendAll(
      "orders",
      all.map((partition) => ({ partition, value: "rehearsal" })),
    );
    await target.cluster.machine(3).stop();
    await target.admin.reassignPartitions(all.map((partition) => ({ ...ORDERS, partition, replicas: [1, 2] })));
    await both.until(async () => expect(await target.admin.listReassignments()).toEqual([]));
    both.kill();
    await target.admin.deleteTopics(["orders"]);
    await both.heal();
    await startAndCatchUp(both);
    expect(await placed(target)).toEqual([]);
  }));

test("a time from a clock that was ahead does not hide the lag", () =>
  withOrders({}, async (both, source) => {
    await startAndCatchUp(both);
    await both.route().target.setTopic("orders", { "mirror.synced.ms": "9000000000000" });
    const mirror = both.start();
    await both.pause(5_000);
    source.cluster.machine(1).kill();
    await both.pause(10_000);
    expect(mirror.progress[0]?.lagMs).toSatisfy((ms) => ms >= 10_000 && ms < 20_000);
  }));

test("a setting that the source removes no longer applies", () =>
  withOrders({ configs: { "confluent.value.schema.validation": "true" } }, async (both, _source, target) => {
    await startAndCatchUp(both);
    await both.pause(1_000);
    await both.route().source.setTopic("orders", { "confluent.value.schema.validation": null });
    await both.finish();
    await send(target, ["a"]);
    expect(await placed(target)).toEqual(["0 a"]);
  }));

test.each(["runs", "is restarted"])("a first copy that retention overtakes continues at the new start, in a mirror that %s", (mirror) =>
  withOrders({}, async (both, source, target) => {
    await send(source, numbered(30, LARGE));
    both.start(0, { bytesPerSecond: 1_000 });
    await both.until(async () => expect(await placed(target)).not.toEqual([]));
    if (mirror === "is restarted") both.kill();
    await source.admin.deleteRecords([{ ...ORDERS, before: 28 }]);
    if (mirror === "is restarted") both.start();
    await caughtUp(both);
    expect(await placed(target)).toEqual(await placed(source));
    await untilNotice(both, "continues at the source's new start");
    expect(both.notices).not.toContainEqual(expect.stringContaining("not being copied"));
  }),
);

test.each(["group", "share group"])("a first copy that retention overtakes stops if a %s has moved", (kind) =>
  withOrders({}, async (both, source, target) => {
    await send(source, numbered(30, LARGE));
    both.start(0, { bytesPerSecond: 1_000 });
    await both.until(async () => expect(await placed(target)).not.toEqual([]));
    if (kind === "group") await target.admin.commitGroupOffsets("billing", [{ ...ORDERS, offset: 1 }]);
    else await target.admin.resetShareGroup("billing", [{ ...ORDERS, offset: 1 }]);
    await source.admin.deleteRecords([{ ...ORDERS, before: 28 }]);
    await untilNotice(both, "to 27 before they were copied");
    expect((await target.read("orders"))[0]?.offset).toBe(0);
  }),
);

test("a finished topic that is deleted does not come back", () =>
  withOrders({}, async (both, _source, target) => {
    await startAndCatchUp(both);
    await both.finish();
    await untilNotice(both, "All topics are finished");
    await target.admin.deleteTopics(["orders"]);
    await untilNotice(both, "was deleted in the target after its finish");
    expect(await target.admin.listTopics()).not.toContain("orders");
  }));

test("the copy stops after two unclean elections in the source, although the source's log is then longer than the copy", () =>
  new TwoClusters(1, { nodes: 3 }).run(async (both) => {
    const { source, target } = both;
    const configs = { "min.insync.replicas": "1", "unclean.leader.election.enable": "true" };
    await source.admin.createTopic({ name: "orders", assignments: [[1, 2]], configs });
    const replaceLeader = async (leader: number, next: number): Promise<void> => {
      source.cluster.machine(leader).kill();
      await source.cluster.start(next);
      await both.until(async () => expect((await source.admin.describeTopics())[0]?.partitions[0]?.leader).toBe(next));
    };
    await source.cluster.machine(2).stop();
    await send(source, ["a", "b", "c"]);
    await replaceLeader(1, 2);
    await send(source, ["x"]);
    await startAndCatchUp(both);
    await replaceLeader(2, 1);
    await untilNotice(both, "has lost records that were copied");
    await untilStatus(both, { topics: [{ state: "stopped", problem: expect.stringContaining("has lost records that were copied") }] });
    expect(await placed(target)).toEqual(["0 x"]);
  }));

test.each(["delete", "compact,delete"])("a marker keeps old records from expiring after the finish, with the policy %s", (policy) =>
  withOrders(
    { configs: { "cleanup.policy": policy, "retention.ms": "3600000", "max.compaction.lag.ms": "2000" } },
    async (both, source, target) => {
      await source.ottla.producer({ transactionalId: "backfill" }).transaction((transaction) =>
        transaction.sendAll(
          "orders",
          ["old", "new"].map((value) => ({ key: "k", value, timestamp: 1_000 })),
        ),
      );
      await startAndCatchUp(both);
      await both.pause(3_000);
      await send(source, ["begins the next segment"]);
      await both.until(async () => expect((await placed(target))[0]).toBe(policy === "delete" ? "0 old" : "1 new"));
      await both.finish();
      await both.pause(10_000);
      expect(await placed(target)).toContain("1 new");
    },
  ),
);

test("the largest timestamp is found at the same offset on both sides, if it is that of a marker", () =>
  withOrders({}, async (both, source) => {
    await source.ottla
      .producer({ transactionalId: "backfill" })
      .transaction((transaction) => transaction.send("orders", { value: "a", timestamp: 1_000 }));
    await startAndCatchUp(both);
    const route = both.route();
    for (const side of [route.source, route.target]) {
      await side.topics(() => true);
      const wanted = { topic: side.cluster.metadata.topic("orders")!, partition: 0, timestamp: MAX_TIMESTAMP };
      expect((await listOffsets(side.cluster, [wanted], 0, {})).get(wanted)).toMatchObject({ offset: 1 });
    }
  }));

test("a mirror of a mirror keeps the time of a marker within the log", () =>
  withOrders({ configs: { "retention.ms": "3600000" } }, async (both, source, target) => {
    await source.ottla
      .producer({ transactionalId: "backfill" })
      .transaction((transaction) => transaction.send("orders", { value: "a", timestamp: 1_000 }));
    await source.ottla.producer().send("orders", { value: "b", timestamp: 2_000 });
    await startAndCatchUp(both);
    await both.finish();
    both.kill();
    await source.admin.deleteTopics(["orders"]);
    // Recent batches are served from memory, with the empty ones.
    await target.cluster.machine(1).stop();
    await both.heal();
    const mirror = new Mirror(both.routeBack(), { bytesPerSecond: Infinity, copiesAccess: false, copySchemas: null, onNotice() {} });
    await mirror.followTopics();
    await finish(mirror, { quietMs: 0, waitMs: 60_000, onWaiting() {} });
    await both.pause(10_000);
    expect(await placed(source)).toEqual(["0 a", "2 b"]);
  }));
