import { silentLogger } from "@ottla/runtime";
import { expect, test } from "vitest";
import { AdminError } from "../errors.ts";
import { FakeCluster } from "../testing/fake-cluster.test.kit.ts";

test("topics are created, listed, described, extended and deleted", async () => {
  await using cluster = await FakeCluster.start();
  const admin = cluster.client().admin();
  const created = await cluster.run(admin.createTopic({ name: "orders", partitions: 2 }));
  expect(created).toMatchObject({ name: "orders", partitions: 2, replicationFactor: 1 });
  await cluster.run(admin.createTopics([{ name: "payments" }, { name: "checked" }], { validateOnly: true }));
  expect(await cluster.run(admin.listTopics())).toEqual(["orders"]);
  await cluster.run(admin.createPartitions("orders", 3));
  const [described] = await cluster.run(admin.describeTopics(["orders"]));
  expect(described?.id).toBe(created.id);
  expect(described?.partitions.map(({ partition, leader, inSyncReplicas }) => [partition, leader, inSyncReplicas])).toEqual(
    [0, 1, 2].map((partition) => [partition, 1, [1]]),
  );
  await cluster.run(admin.deleteTopics(["orders"]));
  expect(await cluster.run(admin.listTopics())).toEqual([]);
});

test("an error names each item that failed, and the others succeed", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("a");
  const admin = cluster.client().admin();
  const error: unknown = await cluster.run(admin.createTopics([{ name: "a" }, { name: "b" }]).catch((reason: unknown) => reason));
  expect(error).toBeInstanceOf(AdminError);
  expect(error).toMatchObject({
    error: "TOPIC_ALREADY_EXISTS",
    message: 'Cannot create topic "a": topic "a" exists [TOPIC_ALREADY_EXISTS]',
    failures: [{ item: 'topic "a"' }],
  });
  expect(await cluster.run(admin.listTopics())).toEqual(["a", "b"]);
  await expect(cluster.run(admin.deleteTopics(["x", "y"]))).rejects.toThrow(
    'Cannot delete topic "x": there is no topic "x" [UNKNOWN_TOPIC_OR_PARTITION]; Cannot delete topic "y"',
  );
});

test("with ifNotExists a topic that exists is described as it is, and the others are created", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("there", 3);
  const admin = cluster.client().admin();
  const wanted = [{ name: "new" }, { name: "there", partitions: 8 }];
  const topics = await cluster.run(admin.createTopics(wanted, { ifNotExists: true }));
  expect(topics.map(({ name, partitions, replicationFactor, existed }) => [name, partitions, replicationFactor, existed])).toEqual([
    ["new", 1, 1, false],
    ["there", 3, 1, true],
  ]);
  const [described] = await cluster.run(admin.describeTopics(["there"]));
  expect(topics[1]?.id).toBe(described?.id);
  const error: unknown = await cluster.run(admin.createTopic({ name: "there" }).catch((reason: unknown) => reason));
  expect(error).toMatchObject({ error: "TOPIC_ALREADY_EXISTS" });
});

test("an unknown topic is an error immediately, but the client waits for it if the broker's metadata may be outdated", async () => {
  await using cluster = await FakeCluster.start();
  const admin = cluster.client().admin();
  const listLateOffsets = () => cluster.run(admin.listOffsets([{ topic: "late", partition: 0, at: "latest" }]));
  await expect(listLateOffsets()).rejects.toThrow('there is no topic "late"');
  expect(cluster.clock.monotonicMs()).toBeLessThan(100);
  cluster.current = false;
  cluster.clock.after(1_000, () => cluster.addTopic("late"));
  expect(await listLateOffsets()).toMatchObject([{ offset: 0 }]);
});

test("listOffsets gets the earliest, latest, timestamp and max-timestamp offsets from each partition's leader", async () => {
  await using cluster = await FakeCluster.start({ brokers: 2 });
  cluster.addTopic("t", 2);
  const client = cluster.client();
  for (let partition = 0; partition < 2; partition++) {
    await cluster.run(
      client.producer().sendAll(
        "t",
        [30, 50, 40].map((timestamp) => ({ value: "x", partition, timestamp })),
      ),
    );
  }
  cluster.move(cluster.partition("t", 0), 2);
  const at = (["earliest", "latest", 45, "max", 99] as const).map((each) => ({ topic: "t", partition: 0, at: each }));
  const listed = await cluster.run(client.admin().listOffsets([...at, { topic: "t", partition: 1, at: "latest" }]));
  expect(listed.map(({ partition, offset, timestamp }) => [partition, offset, timestamp])).toEqual([
    [0, 0, -1],
    [0, 3, -1],
    [0, 1, 50],
    [0, 1, 50],
    [0, -1, -1],
    [1, 3, -1],
  ]);
  await expect(cluster.run(client.admin().listOffsets([{ topic: "t", partition: 7, at: "latest" }]))).rejects.toMatchObject({
    failures: [{ item: "t-7", error: "UNKNOWN_TOPIC_OR_PARTITION" }],
  });
});

test("an offset by time in a damaged range is an error within seconds, not at the timeout", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  cluster.partition("t").damaged = { from: 0, until: 5 };
  const startedMs = cluster.clock.monotonicMs();
  await expect(
    cluster.run(
      cluster
        .client()
        .admin()
        .listOffsets([{ topic: "t", partition: 0, at: 45 }]),
    ),
  ).rejects.toMatchObject({ error: "KAFKA_STORAGE_ERROR" });
  expect(cluster.clock.monotonicMs() - startedMs).toBeLessThan(8_000);
});

test("records are deleted up to an offset, and an offset beyond the end is refused with the range", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  const client = cluster.client();
  await cluster.run(client.producer().sendAll("t", [{ value: "a" }, { value: "b" }, { value: "c" }]));
  const admin = client.admin();
  expect(await cluster.run(admin.deleteRecords([{ topic: "t", partition: 0, before: 2 }]))).toEqual([
    { topic: "t", partition: 0, logStartOffset: 2 },
  ]);
  await expect(cluster.run(admin.deleteRecords([{ topic: "t", partition: 0, before: 9 }]))).rejects.toThrow(
    "Cannot delete records of t-0: offset 9 is beyond the end, 3 [OFFSET_OUT_OF_RANGE]",
  );
  expect(await cluster.run(admin.deleteRecords([{ topic: "t", partition: 0, before: "end" }]))).toEqual([
    { topic: "t", partition: 0, logStartOffset: 3 },
  ]);
});

test("a group's offsets are committed, read, reset to a time and deleted with it", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t", 2);
  const client = cluster.client();
  await cluster.run(
    client.producer().sendAll(
      "t",
      [10, 20, 30].map((timestamp) => ({ value: "x", partition: 0, timestamp })),
    ),
  );
  const admin = client.admin();
  await cluster.run(admin.commitGroupOffsets("g", [{ topic: "t", partition: 1, offset: 0, metadata: "by hand" }]));
  expect(await cluster.run(admin.fetchGroupOffsets("g"))).toEqual([
    { topic: "t", partition: 1, offset: 0, leaderEpoch: -1, metadata: "by hand", commitTimeMs: cluster.clock.wallMs() },
  ]);
  expect(await cluster.run(admin.resetGroupOffsets("g", ["t"], { timestamp: 15 }))).toEqual([
    { topic: "t", partition: 0, offset: 1 },
    { topic: "t", partition: 1, offset: 0 },
  ]);
  expect((await cluster.run(admin.listGroups())).map(({ group, partitions }) => [group, partitions])).toEqual([["g", 2]]);
  await cluster.run(admin.deleteGroups(["g"]));
  await expect(cluster.run(admin.deleteGroups(["g"]))).rejects.toMatchObject({ error: "GROUP_ID_NOT_FOUND" });
});

test("a call is retried after temporary errors, and goes to another broker when one does not answer", async () => {
  await using cluster = await FakeCluster.start({ brokers: 2 });
  const admin = cluster.client({ bootstrap: ["broker1:9093", "broker2:9093"] }).admin();
  let count = 0;
  cluster.onCall = () => (["silent", "COORDINATOR_NOT_AVAILABLE", undefined] as const)[count++];
  expect(await cluster.run(admin.listTopics())).toEqual([]);
  expect(count).toBeGreaterThanOrEqual(3);
});

test("a call without an answer ends at its timeout and names the brokers that were tried; a signal ends it at once", async () => {
  await using cluster = await FakeCluster.start();
  const admin = cluster.client({ bootstrap: "broker8:9093" }).admin();
  await expect(cluster.run(admin.listTopics({ timeoutMs: 1_500 }))).rejects.toThrow(
    /^Cannot call metadata within 1500 ms: Cannot connect to broker8:9093: .* Is a broker running at broker8:9093\?$/,
  );
  const controller = new AbortController();
  cluster.clock.after(100, () => controller.abort(new Error("enough")));
  await expect(cluster.run(admin.listTopics({ signal: controller.signal }))).rejects.toThrow("enough");
  await expect(admin.listTopics({ timeoutMs: 0 })).rejects.toMatchObject({ name: "OptionError", option: "timeoutMs" });
});

test("an address that refuses connections is logged at once, and connect fails with each address and its reason", async () => {
  await using cluster = await FakeCluster.start();
  const logged: string[] = [];
  const warn = (fields: object, message: string): void => void logged.push(`${message} ${JSON.stringify(fields)}`);
  const client = cluster.client({ bootstrap: "broker8:9093,broker9:9093", logger: { ...silentLogger, warn } });
  await expect(cluster.run(client.connect({ timeoutMs: 1_500 }))).rejects.toThrow(
    /^No broker can be reached within 1500 ms: Cannot connect to broker8:9093: .*; Cannot connect to broker9:9093: /,
  );
  expect(logged).toEqual(
    ["broker8", "broker9"].map((name) => expect.stringMatching(`^cannot reach a broker; trying again .*${name}:9093`)),
  );
  await cluster.run(cluster.client().connect());
});

test("the brokers in the first answer are used once the bootstrap address is gone", async () => {
  await using cluster = await FakeCluster.start({ brokers: 2 });
  cluster.addTopic("t");
  const client = cluster.client({ bootstrap: "broker1:9093" });
  await cluster.run(client.connect());
  cluster.kill(1, 100, 2);
  expect(await cluster.run(client.admin().listTopics({ timeoutMs: 3_000 }))).toEqual(["t"]);
});

test.each([
  [{ bootstrap: [] }, 'Cannot use bootstrap: []: name at least one broker, such as "localhost:9093"'],
  [{ bootstrap: "localhost:99999" }, 'Cannot use bootstrap entry "localhost:99999": it must be host:port with a port from 1 to 65535'],
  [{ bootstrap: "http://localhost" }, 'Cannot use bootstrap entry "http://localhost"'],
  [{ clientId: "a b" }, 'Cannot use clientId: "a b": it must be 1 to 200 visible ASCII characters'],
  [{ requestTimeoutMs: 5 }, "Cannot use requestTimeoutMs: 5: it must be a whole number from 100 to 3600000 ms"],
])("a client refuses %o at once", async (options, message) => {
  await using cluster = await FakeCluster.start();
  expect(() => cluster.client(options)).toThrow(message);
});

test("a closed client rejects calls with an error that says it is closed", async () => {
  await using cluster = await FakeCluster.start();
  const client = cluster.client();
  const admin = client.admin();
  await client.close();
  expect(() => client.producer()).toThrow("Cannot create a producer: this client is closed");
  await expect(admin.listTopics()).rejects.toThrow("Cannot call metadata: this client is closed");
});

test.each(["ifNotExists", "validateOnly"])("%s among the properties of a topic gets a warning", async (option) => {
  await using cluster = await FakeCluster.start();
  const logged: string[] = [];
  const admin = cluster.client({ logger: { ...silentLogger, error: (_, text) => void logged.push(text) } }).admin();
  await cluster.run(admin.createTopic({ name: "both", [option]: true }, { [option]: true }));
  expect(logged).toEqual([]);
  await cluster.run(admin.createTopic({ name: "orders", [option]: true }));
  expect(logged).toEqual([expect.stringContaining(`createTopic(topic, { ${option}: true })`)]);
});
