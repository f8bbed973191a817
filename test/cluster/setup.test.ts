import { type Admin, Ottla, type Setup, string, topic } from "@ottla/client";
import { avro, SchemaRegistry, setupRegistry } from "@ottla/schemas";
import { run, stream } from "@ottla/streams";
import { BrokerCluster, TestNode } from "@ottla/testbed";
import { mkdtempDisposable } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";

const id = { name: "id", type: "int" };
const record = (name: string, ...fields: object[]): { type: "record"; name: string; fields: object[] } => ({
  type: "record",
  name,
  fields,
});
const textsOf = async (admin: Admin, setup: Setup): Promise<string[]> => (await admin.planSetup(setup)).changes.map(({ text }) => text);

describe.each(["bootstrap", "kafkaBootstrap"] as const)("a set-up through %s", { tags: "slow" }, (listener) => {
  let cluster: BrokerCluster;
  let ottla: Ottla;
  let admin: Admin;
  let registry: SchemaRegistry;
  const ops = { all: ["*"], groups: ["*"], cluster: ["all"] } as const;
  const viewer = { describe: ["*"], describeConfigs: ["*"], cluster: ["describe"] } as const;

  function clientOf(user: string): Ottla {
    const password = cluster.logins?.passwords[user] ?? "";
    const schemaRegistry = { url: cluster.schemaRegistry, username: user, password };
    return new Ottla({
      bootstrap: cluster[listener],
      user,
      password,
      tls: { ca: cluster.logins?.ca ?? "" },
      schemaRegistry,
      logger: false,
    });
  }

  beforeAll(async () => {
    cluster = await BrokerCluster.start(1, {}, { ops, viewer, stranger: {} });
    ottla = clientOf("ops");
    admin = ottla.admin();
    registry = new SchemaRegistry({ url: cluster.schemaRegistry, username: "ops", password: cluster.logins?.passwords["ops"] ?? "" });
  });
  afterAll(async () => {
    await ottla.close();
    await cluster[Symbol.asyncDispose]();
  });

  test("is applied by several services at once, and compares by meaning", async () => {
    const orders = topic("orders", avro(record("Order", id)));
    const setup: Setup = {
      topics: [{ ...orders, partitions: 2, configs: { "retention.ms": "1d", "cleanup.policy": ["compact", "delete"], preallocate: true } }],
      partial: true,
      users: { shop: { write: [orders], read: ["prices-*"], groups: ["shop"], transactionalIds: ["shop-*"] } },
      quotas: [{ user: "shop", limits: { producer_byte_rate: "1MB" } }],
    };
    expect((await admin.planSetup(setup)).changes.map(({ kind }) => kind).join()).toBe("schema,topic,quota,grant,grant,grant,grant");
    expect(await admin.listTopics()).not.toContain("orders");
    await Promise.all([1, 2, 3].map(() => admin.apply(setup)));
    expect((await admin.apply(setup)).changes).toEqual([]);

    const configs = { "retention.ms": 86_400_000, "cleanup.policy": "delete, compact", preallocate: "TRUE", "segment.ms": null };
    const schema = JSON.stringify({ fields: [{ type: { type: "int" }, name: "id" }], name: "Order", type: "record" }, null, 2);
    const respelt: Setup = { topics: [{ name: "orders", configs, value: { type: "AVRO", schema } }] };
    expect((await admin.planSetup(respelt, { registry: setupRegistry(registry) })).changes).toEqual([]);
    await expect(admin.planSetup(respelt)).rejects.toThrow("need a schema registry");
  });

  test("names all that speaks against it, and then changes nothing", async () => {
    await admin.apply({ topics: [{ ...topic("paid", avro(record("Paid", id))), partitions: 2 }] });
    const before = await admin.describeSetup({ registry: setupRegistry(registry) });
    const paid = topic("paid", avro(record("Paid", id, { name: "cents", type: "int" })));
    const setup: Setup = {
      topics: ["harmless", { ...paid, partitions: 1, replicationFactor: 3, configs: { "retention.mss": 1 } }],
      partial: true,
      users: { ops: { all: ["*"], cluster: ["describe"] }, ann: { read: ["no such topic"] } },
    };
    const problems = ["incompatible", "replication factor 1", "cannot go down", "retention.mss", "No topic can have", "lock you out"];
    await expect(admin.apply(setup, { confirm: true })).rejects.toMatchObject({
      reason: "refused",
      problems: problems.map((text) => expect.stringContaining(text)),
    });
    await expect(admin.apply({ cluster: "staging", topics: ["harmless"] })).rejects.toThrow("It is for cluster staging");
    expect(await admin.describeSetup({ registry: setupRegistry(registry) })).toEqual(before);
  });

  test.each<[Setup, string]>([
    [{ topics: ["first", "a.b", "a_b"] }, "differ only in"],
    ...["10.0.0.256", "10.0.0", "10.0.0.0/33", "db:5432", "::1/129"].map((host): [Setup, string] => [
      { partial: true, topics: ["first"], users: { ann: { acls: [{ operation: "read", resourceType: "topic", resource: "a", host }] } } },
      "The host of a rule",
    ]),
  ])("finds before the first change that the cluster would reject %j", async (setup, problem) => {
    await expect(admin.planSetup(setup)).rejects.toMatchObject({ reason: "refused", problems: [expect.stringContaining(problem)] });
  });

  test("finds before the first change that a subject is read-only", async () => {
    await registry.call("PUT", "/mode/frozen-value", { mode: "READONLY" });
    await expect(admin.planSetup({ topics: [topic("frozen", avro(record("Frozen", id)))] })).rejects.toThrow("READONLY");
  });

  test("finds before the first change that the caller may register only one of two schemas", async () => {
    await admin.apply({ topics: ["ours", "theirs"], partial: true, users: { stranger: { write: ["ours"], describe: ["theirs"] } } });
    await using stranger = clientOf("stranger");
    const setup = { topics: ["ours", "theirs"].map((name) => topic(name, avro(record("Shared", id)))) };
    expect(await textsOf(stranger.admin(), setup)).toHaveLength(2);
    await expect(stranger.admin().apply(setup)).rejects.toMatchObject({ problems: [expect.stringContaining("theirs-value")] });
    expect(await registry.subjects()).not.toContain("ours-value");
    await admin.apply({ partial: true, users: { stranger: {} } });
  });

  test("a comparison does not try to register a schema, which would be recorded as a denied change", async () => {
    await using reader = clientOf("viewer");
    const call = vi.spyOn(SchemaRegistry.prototype, "call");
    onTestFinished(() => call.mockRestore());
    await admin.apply({ partial: true, users: { viewer } });
    expect(await textsOf(reader.admin(), { topics: [topic("compared", avro(record("Compared", id)))] })).toHaveLength(2);
    expect(call.mock.calls.map(([method, path]) => `${method} ${path}`)).not.toContain("POST /subjects/compared-value/versions");
  });

  test("compacts a topic and adds partitions to it in one run", async () => {
    await admin.apply({ topics: [{ name: "growing", partitions: 1 }] });
    await ottla.producer().send("growing", { key: "a", value: "1" });
    const setup: Setup = { topics: [{ name: "growing", partitions: 2, configs: { "cleanup.policy": "compact" } }] };
    await admin.apply(setup, { confirm: true });
    expect(await textsOf(admin, setup)).toEqual([]);
  });

  test.each([
    [{ cluster: undefined }, "setup.cluster"],
    [{ topic: [] }, "did you mean topics?"],
    [{ topics: [{ name: "a", partition: 2 }] }, "did you mean partitions?"],
    [{ topics: ["a", { name: "a" }] }, 'two entries for topic "a"'],
    [{ topics: [{ name: "a", configs: { "retention.ms": "6M" } }] }, "a time such as"],
    [{ topics: [{ name: "a", value: "avro" }] }, "topics[0].value"],
    [{ users: { ann: { reed: ["a"] } } }, "did you mean read?"],
    [{ users: { ann: { read: "a" } } }, "must be a list"],
    [{ users: { ann: { password: "secret" } } }, "passwords stay out"],
    [{ users: { ann: {}, "User:ann": {} } }, "two entries for User:ann"],
    [{ quotas: [{ user: "ann", limits: { producer_rate: 1 } }] }, "producer_byte_rate"],
  ])("refuses the malformed %j", async (setup, message) => {
    await expect(admin.apply(setup as Setup)).rejects.toMatchObject({ name: "OptionError", message: expect.stringContaining(message) });
  });

  test("deletes records and moves keys only when confirmed, and does no more than the plan has shown", async () => {
    const keyed = (...fields: object[]): Setup => ({ topics: [topic("clicks", string(), { key: avro(record("Key", ...fields)) })] });
    await admin.apply(keyed(id));
    const shorter: Setup = { topics: [{ name: "clicks", configs: { "retention.ms": "1h" } }] };
    const whileEmpty = await admin.planSetup(shorter);
    await ottla.producer().send("clicks", { value: "old", timestamp: Date.now() - 7_200_000 });
    await expect(admin.apply(shorter, { confirm: whileEmpty })).rejects.toMatchObject({ reason: "changed" });

    const wider: Setup = { topics: [{ name: "clicks", partitions: 2 }] };
    for (const setup of [shorter, wider, keyed(id, { name: "shop", type: "int", default: 0 })]) {
      await expect(admin.apply(setup)).rejects.toMatchObject({ reason: "unconfirmed" });
      const plan = await admin.planSetup(setup);
      await expect(admin.apply({ ...setup, partial: true, users: { eve: { read: ["*"] } } }, { confirm: plan })).rejects.toMatchObject({
        reason: "changed",
      });
      expect(await admin.apply(setup, { confirm: plan })).toEqual(plan);
      expect(await textsOf(admin, setup)).toEqual([]);
    }
  });

  test("grants before it revokes, leaves other users alone, and is finished by a second run", async () => {
    await admin.apply({ partial: true, users: { bob: { read: ["a"] }, carl: { read: ["a"] } } });
    const setup: Setup = { partial: true, users: { bob: { read: ["a*"] } } };
    const stop = new AbortController();
    await expect(admin.apply(setup, { signal: stop.signal, onChange: () => stop.abort(new Error("stopped")) })).rejects.toThrow("stopped");
    expect((await admin.describeSetup()).users?.["bob"]).toEqual({ read: ["a", "a*"] });
    expect((await admin.apply(setup)).changes).toMatchObject([{ kind: "revoke", text: "Remove the rule: allow bob read topic:a" }]);
    expect((await admin.describeSetup()).users).toMatchObject({ bob: { read: ["a*"] }, carl: { read: ["a"] } });
  });

  test("does not lock out its caller, who may still give up what it does not need", async () => {
    const denial = { operation: "alter", resourceType: "cluster", resource: "kafka-cluster", deny: true } as const;
    await expect(admin.apply({ partial: true, users: { "*": { acls: [denial] } } })).rejects.toThrow("lock you out");
    await expect(admin.apply({ topics: ["mine"], partial: true, users: { ops: { cluster: ["all"] } } })).rejects.toThrow(
      "describe topic:mine",
    );
    const fromOneHost: Setup = { partial: true, users: { "*": { acls: [{ ...denial, host: "10.0.0.7" }] } } };
    await expect(admin.apply(fromOneHost)).rejects.toMatchObject({ reason: "unconfirmed" });
    expect(await textsOf(admin, { partial: true, users: { ops: { all: ["*"], cluster: ["alter"] } } })).toHaveLength(3);
    await using root = clientOf("ottla-test");
    expect(await textsOf(root.admin(), { partial: true, users: { ops: {}, "*": { acls: [denial] } } })).toHaveLength(4);
  });

  test("can be compared without a warning by a user who may not apply it", async () => {
    await using viewer = clientOf("viewer");
    await admin.createTopic({ name: "compared", partitions: 1 });
    const plan = await viewer.admin().planSetup({
      topics: ["wish", { name: "compared", partitions: 2, configs: { "retention.ms": "30d" } }],
      partial: true,
      users: { eve: { read: ["wish"] } },
    });
    expect([plan.changes.map(({ kind }) => kind).join(), plan.warnings]).toEqual(["topic,partitions,setting,grant", []]);
    await expect(viewer.admin().apply({ topics: ["wish"] })).rejects.toMatchObject({ reason: "refused" });
  });

  test("adds partitions to a topic without records without a confirmation", async () => {
    await admin.apply({ topics: [{ name: "unused", partitions: 1 }] });
    const { changes } = await admin.apply({ topics: [{ name: "unused", partitions: 2 }] });
    expect(changes).toMatchObject([{ kind: "partitions", risk: null }]);
  });

  test("may list the same topic twice, as it does when the lists of two services are joined", async () => {
    const typed = topic("joined-typed", string());
    expect(await textsOf(admin, { topics: ["joined", typed, "joined", typed] })).toHaveLength(2);
  });

  test("gives a topic its own value where the default is the same, so that a new default does not reach it", async () => {
    await admin.createTopic({ name: "ledger" });
    const setup: Setup = { topics: [{ name: "ledger", configs: { "retention.ms": "7d" } }] };
    expect(await textsOf(admin, setup)).toEqual(['Change topic "ledger": set retention.ms to 7d (was 7d by default)']);
    await admin.apply(setup);
    await admin.alterConfigs([{ resource: { broker: "default" }, set: { "log.retention.ms": "1000" } }]);
    const [described] = await admin.describeConfigs([{ topic: "ledger" }], { names: ["retention.ms"] });
    await admin.alterConfigs([{ resource: { broker: "default" }, set: { "log.retention.ms": null } }]);
    expect(described?.configs).toMatchObject([{ value: "604800000" }]);
    expect(await textsOf(admin, setup)).toEqual([]);
  });

  test("does not take a topic that its caller cannot see for a missing one", async () => {
    await admin.apply({ topics: ["hidden"] });
    await using stranger = clientOf("stranger");
    await expect(stranger.admin().planSetup({ topics: ["hidden"] })).rejects.toMatchObject({
      reason: "mismatch",
      problems: [expect.stringContaining('may not describe topic "hidden"')],
    });
  });

  test("compares new schemas of one subject with each other", async () => {
    const options = { registry: setupRegistry(registry) };
    const withSecond = (...fields: object[]): Setup => ({
      topics: [[id], fields].map((own, at) => ({
        name: `two-${at}`,
        value: { type: "AVRO", subject: "two", schema: record("R", ...own) },
      })),
    });
    await expect(admin.apply(withSecond({ name: "other", type: "int" }), options)).rejects.toMatchObject({ reason: "refused" });
    expect(await registry.subjects()).not.toContain("two");
    await admin.apply(withSecond(id, { name: "other", type: "int", default: 0 }), options);
    expect(await registry.versions("two")).toEqual([1, 2]);
  });

  test("differs if its subject has a newer version, which it does not undo", async () => {
    const withFields = (...fields: object[]): Setup => ({ topics: [topic("evolving", avro(record("Evolving", ...fields)))] });
    const newer = withFields(id, { name: "tax", type: "int", default: 0 });
    await admin.apply(withFields(id));
    await admin.apply(newer);
    expect(await admin.apply(withFields(id))).toMatchObject({
      changes: [],
      skipped: [expect.stringMatching(/"evolving-value".*version 2/)],
    });
    expect((await admin.planSetup(newer)).skipped).toEqual([]);
  });

  test("finds an incompatible schema whose reference is new too", async () => {
    const options = { registry: setupRegistry(registry) };
    const withMoney = (name: string, ...fields: object[]): Setup => {
      const references = [{ name, type: "AVRO", schema: record(name, id) } as const];
      return { topics: [{ name: "bills", value: { type: "AVRO", schema: record("Bill", ...fields), references } }] };
    };
    const net = { name: "net", type: ["null", "Net"], default: null };
    await admin.apply(withMoney("Net", net), options);
    await expect(admin.apply(withMoney("Tax", { name: "tax", type: "Tax" }), options)).rejects.toThrow(/incompatible.*tax/);
    await expect(admin.apply(withMoney("Tax", { name: "tax", type: "Tux" }), options)).rejects.toThrow("is invalid");
    expect(await registry.subjects()).not.toContain("Tax");
    await admin.apply(withMoney("Tax", { name: "tax", type: ["null", "Tax"], default: null }), options);
    expect(await registry.versions("bills-value")).toEqual([1, 2]);
  });

  test("is exported without the topics of libraries, and then shows no difference", async () => {
    await admin.createTopics(["words", "counts", "loyalty-program", "counter-orders", "ottla-dead-letters-x"].map((name) => ({ name })));
    await using directory = await mkdtempDisposable(join(tmpdir(), "ottla-setup-"));
    const counts = stream("words", string())
      .groupBy((word) => word)
      .count()
      .to("counts");
    const login = { user: "ottla-test", password: cluster.logins?.passwords["ottla-test"] ?? "", tls: { ca: cluster.logins?.ca ?? "" } };
    const names = await admin.listTopics();
    await using _app = await run(counts, {
      bootstrap: cluster.bootstrap,
      ...login,
      id: "counter",
      stateDirectory: directory.path,
      logger: false,
    });
    const acls = [
      { operation: "write", resourceType: "topic", resource: "pay", prefixed: true, deny: true },
      { operation: "read", resourceType: "group", resource: "ends-with-*", prefixed: false },
      { operation: "read", resourceType: "group", resource: "line\n*", prefixed: false },
      { operation: "read", resourceType: "topic", resource: "words", host: "10.0.0.0/8" },
    ] as const;
    await admin.createAcls(acls.map((acl) => ({ ...acl, principal: "User:CN=odd,O=shop" })));
    await admin.alterQuotas([{ user: null, clientId: "app", limits: { request_percentage: 12.5 } }]);

    const options = { registry: setupRegistry(registry) };
    const exported: Setup = JSON.parse(JSON.stringify(await admin.describeSetup(options)));
    expect((await admin.listTopics()).length).toBeGreaterThan(names.length);
    expect(exported.topics).toMatchObject(names.filter((name) => name !== "ottla-dead-letters-x").map((name) => ({ name })));
    expect(exported.users).toMatchObject({ ops, "CN=odd,O=shop": { acls: expect.arrayContaining([...acls]) } });
    expect(await admin.planSetup(exported, options)).toEqual({ cluster: exported.cluster, changes: [], skipped: [], warnings: [] });
  });
});

describe.each(["bootstrap", "kafkaBootstrap"] as const)("an export through %s", { tags: "slow" }, (listener) => {
  const exportOf = async (admin: Admin): Promise<Setup> => {
    const { cluster: _id, ...setup } = await admin.describeSetup();
    return setup;
  };

  test("rebuilds the defaults, the settings of groups, and a team's topic that begins with two underscores", async () => {
    await using original = await BrokerCluster.start(1, { "log.retention.bytes": 5_000_000_000 });
    await using ottla = new Ottla({ bootstrap: original[listener], logger: false });
    const admin = ottla.admin();
    await admin.createTopics([{ name: "__ledger" }, { name: "__ottla_mirror_back" }]);
    await admin.alterConfigs([{ resource: { broker: "default" }, set: { "log.retention.ms": "7776000000" } }]);
    await admin.alterGroupConfigs("senders", { "share.record.lock.duration.ms": "20000" });
    const exported = await exportOf(admin);
    expect(exported).toMatchObject({
      topics: [{ name: "__ledger" }],
      defaults: { "log.retention.ms": "90d", "log.retention.bytes": "5GB" },
      groups: { senders: { "share.record.lock.duration.ms": "20s" } },
    });
    expect(exported.defaults).not.toHaveProperty(["min.insync.replicas"]);
    expect(await admin.planSetup(exported)).toMatchObject({ changes: [], skipped: [] });

    await using rebuilt = await BrokerCluster.start(1, {});
    await using other = new Ottla({ bootstrap: rebuilt[listener], logger: false });
    await other.admin().apply(exported);
    expect(await exportOf(other.admin())).toEqual(exported);
  });

  test("differs once a default or a group is changed by hand, but not by the settings that a worker brings", async () => {
    await using cluster = await BrokerCluster.start(1, {});
    await using ottla = new Ottla({ bootstrap: cluster[listener], logger: false });
    const admin = ottla.admin();
    await admin.apply({ topics: ["jobs"], groups: { named: { "share.record.lock.duration.ms": "20s" } } });
    const exported = await exportOf(admin);
    await ottla.producer().send("jobs", { value: "job" });
    for (const shareGroup of ["named", "unnamed"]) {
      const ran = new AbortController();
      await cluster.ottla.consumer({ shareGroup, topics: ["jobs"] }).run({ signal: ran.signal, eachRecord: () => ran.abort() });
    }
    expect(await admin.planSetup(exported)).toMatchObject({ changes: [], skipped: [] });

    await admin.alterConfigs([{ resource: { broker: "default" }, set: { "log.retention.ms": "3600000" } }]);
    await admin.alterGroupConfigs("unnamed", { "share.isolation.level": "read_uncommitted" });
    await admin.alterGroupConfigs("named", { "share.record.lock.duration.ms": null });
    expect(await admin.planSetup(exported)).toMatchObject({
      changes: [{ kind: "group", name: "named" }],
      skipped: [expect.stringContaining("log.retention.ms"), expect.stringContaining('"unnamed"')],
    });
    expect((await admin.planSetup({ ...exported, partial: true })).skipped).toEqual([]);
  });

  test("lowers the default retention only when confirmed, and spares a topic that gets its own", async () => {
    await using cluster = await BrokerCluster.start(1, {});
    await using ottla = new Ottla({ bootstrap: cluster[listener], logger: false });
    const admin = ottla.admin();
    await ottla.producer().send("clicks", { value: "old", timestamp: Date.now() - 7_200_000 });
    const withRetention = (ms: string | null): Setup => ({
      topics: [{ name: "clicks", configs: { "retention.ms": ms } }],
      defaults: { "log.retention.ms": "1h" },
    });
    await expect(admin.apply(withRetention(null))).rejects.toMatchObject({ reason: "unconfirmed" });
    await expect(admin.apply({ defaults: { "retention.ms": "90d" } })).rejects.toThrow("log.retention.ms");
    await admin.apply({ ...withRetention("30d"), defaults: { "log.retention.ms": "90min" } });
    await admin.apply({ defaults: { "log.retention.ms": "30d" } });
    await expect(admin.apply(withRetention(null))).rejects.toMatchObject({ reason: "unconfirmed" });
  });
});

describe("a set-up on a cluster without an authorizer", { tags: "slow" }, () => {
  let directory: Awaited<ReturnType<typeof mkdtempDisposable>>;
  let cluster: BrokerCluster;
  let ottla: Ottla;

  beforeAll(async () => {
    directory = await mkdtempDisposable(join(tmpdir(), "ottla-setup-"));
    cluster = await BrokerCluster.start(3, { "remote.storage.url": pathToFileURL(directory.path).href });
    ottla = new Ottla({ bootstrap: cluster.kafkaBootstrap, logger: false });
  });
  afterAll(async () => {
    await ottla.close();
    await cluster[Symbol.asyncDispose]();
    await directory.remove();
  });

  test("tells of the rights that Kafka's protocol cannot store", async () => {
    const { skipped } = await ottla.admin().apply({ partial: true, users: { ann: { read: ["a"] } } });
    expect(skipped).toEqual([expect.stringContaining("no authorizer")]);
  });

  test("deletes the records in the object store only when confirmed", async () => {
    const tiered = (isOn: boolean): Setup => ({
      topics: [{ name: "archive", configs: { "remote.storage.enable": isOn, "remote.log.delete.on.disable": true } }],
    });
    await ottla.admin().apply(tiered(true));
    await expect(ottla.admin().apply(tiered(false))).rejects.toMatchObject({
      reason: "unconfirmed",
      problems: [expect.stringContaining("object store")],
    });
  });

  test("does not count a replica that is being moved twice", async () => {
    const admin = ottla.admin();
    const { controllerId } = await cluster.ottla.admin().describeCluster();
    const other = (controllerId % 3) + 1;
    await admin.createTopic({ name: "moving", assignments: [[other]] });
    await cluster.ottla.producer().send("moving", { value: "to be copied" });
    cluster.broker(other).makeUnreachable();
    await admin.reassignPartitions([{ topic: "moving", partition: 0, replicas: [controllerId] }]);
    expect(await textsOf(admin, { topics: [{ name: "moving", replicationFactor: 1 }] })).toEqual([]);
    expect((await admin.describeSetup()).topics).toContainEqual({ name: "moving", partitions: 1, replicationFactor: 1 });
    expect(await admin.listReassignments()).toHaveLength(1);
  });
});

test("changes that exceed a limit of the cluster only together are rejected before the first change", { tags: "slow" }, async () => {
  await using cluster = await BrokerCluster.start(1, { "node.memory.bytes": 128 * 2 ** 20 });
  const admin = cluster.ottla.admin();
  await admin.apply({ topics: ["old"] });
  const topics = ["old", "a", "b"].map((name) => ({ name, partitions: 3_000 }));
  await expect(admin.planSetup({ topics })).rejects.toThrow("1 partitions and would need room for 9000");
  const names = Array.from({ length: 5_001 }, (_, at) => `name-${at}`);
  const few = names.slice(0, 2_001);
  const setup: Setup = {
    groups: Object.fromEntries(few.map((name) => [name, { "share.order": "key" }])),
    quotas: few.map((user) => ({ user, limits: { producer_byte_rate: 1 } })),
    users: { ann: { read: names } },
  };
  const problems = ["ACLs and would need room for 5001", "quotas and would need room for 2001", "groups with settings"];
  await expect(admin.apply(setup)).rejects.toMatchObject({ problems: problems.map((text) => expect.stringContaining(text)) });
});

test("the first ACLs of an open cluster are added without locking out their author halfway", { tags: "slow" }, async () => {
  await using node = await TestNode.start({ "authorizer.class.name": "acl", "allow.everyone.if.no.acl.found": true });
  const users = { ci: { cluster: ["describe"] }, ANONYMOUS: { cluster: ["describe", "alter"] } } as const;
  expect((await node.ottla.admin().apply({ users })).changes).toHaveLength(3);
});

test("a revoked permission on a topic, a group, a transactional id or the cluster names its client", { tags: "slow" }, async () => {
  const kept = { read: ["orders"], write: ["orders"] };
  const billing = {
    ...kept,
    groups: ["billing", "idle"],
    transactionalIds: ["billing-*"],
    alterConfigs: ["orders"],
    describe: ["stock", "unused"],
    cluster: ["alter"],
  } as const;
  await using cluster = await BrokerCluster.start(1, {}, { billing });
  const admin = cluster.ottla.admin();
  await admin.createTopic({ name: "orders" });
  const { ca = "", passwords = {} } = cluster.logins ?? {};
  const login = { user: "billing", password: passwords["billing"] ?? "", tls: { ca } };
  await using ottla = new Ottla({ bootstrap: cluster.bootstrap, clientId: "biller", ...login, logger: false });
  await ottla.admin().alterConfigs([{ resource: { topic: "orders" }, set: { "segment.ms": "86400000" } }]);
  await admin.createTopic({ name: "stock" });
  await ottla.admin().describeTopics(["stock"]);
  await ottla.admin().setPasswords([{ name: "new", password: "a-long-password" }]);
  await ottla.producer({ transactionalId: "billing-1" }).transaction(async (transaction) => {
    await transaction.send("orders", { value: "tea" });
  });
  await using consumer = ottla.consumer({ group: "billing", topics: ["orders"], offsetReset: "earliest" });
  await consumer[Symbol.asyncIterator]().next();

  const { changes } = await admin.planSetup({ users: { billing: kept } });
  const biller = [expect.stringContaining("biller at")];
  expect(Object.fromEntries(changes.map(({ text, cutOff }) => [text.replace(/.*allow billing |'/g, ""), cutOff]))).toEqual({
    "read group:billing": biller,
    "read group:idle": undefined,
    "write transactional-id:billing-*": biller,
    "alter-configs topic:orders": biller,
    "alter cluster": biller,
    "describe topic:stock": [expect.stringContaining("stock: observer biller at")],
    "describe topic:unused": undefined,
  });
  await using overKafka = new Ottla({ bootstrap: cluster.kafkaBootstrap, ...login, logger: false });
  const { changes: onTopics } = await overKafka.admin().planSetup({ users: { billing: { ...billing, read: [], write: [] } } });
  expect(onTopics.flatMap(({ cutOff = [] }) => cutOff)).toEqual(
    expect.arrayContaining(["reader", "writer"].map((role) => expect.stringContaining(`orders: ${role} biller at`))),
  );
});

test("where everybody may use what has no rule, the first and the last rule need a confirmation", { tags: "slow" }, async () => {
  await using cluster = await BrokerCluster.start(1, { "allow.everyone.if.no.acl.found": true }, { ann: {} });
  const { ca = "", passwords = {} } = cluster.logins ?? {};
  await using ann = new Ottla({ bootstrap: cluster.kafkaBootstrap, user: "ann", password: passwords["ann"] ?? "", tls: { ca } });
  await expect(ann.admin().apply({ partial: true, users: { ci: { cluster: ["describe"] } } })).rejects.toMatchObject({
    reason: "unconfirmed",
  });

  const admin = cluster.ottla.admin();
  await admin.apply({ partial: true, users: { bob: { read: ["wages", "news-eu"] }, carl: { read: ["news-*"] } } });
  await admin.apply({ partial: true, users: { bob: { read: ["wages"] } } });
  await expect(admin.apply({ partial: true, users: { bob: {} } })).rejects.toMatchObject({
    reason: "unconfirmed",
    problems: [expect.stringMatching(/topic:wages.*everybody/)],
  });
});
