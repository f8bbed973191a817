import { execFile } from "node:child_process";
import { cp, mkdir, mkdtemp, readdir, rm, stat, truncate, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { Ottla } from "@ottla/client";
import { batches, encodeBatchSync, kafka } from "@ottla/protocol";
import { KafkaWire } from "../compat/rig/wire.ts";
import { NodeProcess } from "../rigs/node-process.ts";
import { askRegistry } from "./registry.ts";
import { recordsOf, served } from "./served.ts";
import { leaveShareMember, leaveShareProgress } from "./share-groups.ts";

// Lets a build write a small data directory with some of everything, and records what that build serves of it. See README.md.
const { apis } = kafka;
/** What a consumer of this topic gives as its metadata: version 0, one topic, no data of its own. */
const readsFlights = Buffer.concat([Buffer.from([0, 0, 0, 0, 0, 1, 0, 7]), Buffer.from("flights"), Buffer.from([255, 255, 255, 255])]);
const [launcher, folder, ending] = process.argv.slice(2);
if (launcher === undefined || folder === undefined || (ending !== undefined && ending !== "--crash"))
  throw new Error("Usage: write.ts LAUNCHER FOLDER [--crash]");

const dataDir = join(resolve(folder), "data");
// Fails if there is one: a directory that several builds wrote would show the format of none.
await mkdir(folder);
const options = {
  launcher: resolve(launcher),
  dataDir,
  settings: {
    listeners: "127.0.0.1:0",
    "grpc.listeners": "127.0.0.1:0",
    "node.listeners": "127.0.0.1:0",
    "http.api.enable": "local",
    // Some of the controllers' state is then in a checkpoint and some in their log.
    "controller.log.checkpoint.records": "12",
    // Small, so that a crashed directory is small too.
    "log.journal.bytes": "16384",
  },
};
await using node = await NodeProcess.start(options);
await fill(node.bootstrap);
await joinGroups(node);
await transact(node);
await removeMarkers(node);
await keepRecords(node);
await admit(node);
await share(node);
await addSharedPartition(node);
await leaveShareProgress(node);
await registerSchemas(node);
await mirror(node);
await balance(node);
await finish(node, folder);
await dropProducers(folder);
await backUp(folder);
if (ending === "--crash") await crash(folder);
// 4 MiB of zeros each, which a node makes anew.
for (const place of ["log", "controller/raft"]) await rm(join(dataDir, place, "reserve.space"), { force: true });

async function finish(running: NodeProcess, formatFolder: string): Promise<void> {
  await writeFile(join(formatFolder, "served.json"), `${JSON.stringify(await served(running), null, 2)}\n`);
  await leaveShareMember(running);
  const { code } = await running.stop();
  if (code !== 0) throw new Error(`The node ended with ${code}: ${running.errors}`);
}

/** A single broker has nothing to move, so this leaves the record of a finished balance. */
async function balance({ bootstrap }: NodeProcess): Promise<void> {
  await using ottla = new Ottla({ bootstrap });
  await ottla.admin().startBalance({ rate: 123_456 });
  while ((await ottla.admin().describeBalance())?.phase !== "finished") await pause(100);
}

/** Starts the node again with room for fewer producers than it has, and leaves a producer snapshot that says which it has dropped. */
async function dropProducers(formatFolder: string): Promise<void> {
  for (const limit of [200, 60]) {
    await using again = await NodeProcess.start({ ...options, settings: { ...options.settings, "producer.state.max.count": `${limit}` } });
    await using ottla = new Ottla({ bootstrap: again.bootstrap });
    const record = { key: null, value: "x", timestamp: Date.UTC(2020, 6, 1) };
    if (limit === 200) await ottla.admin().createTopics([{ name: "crowd", partitions: 1, configs: { "retention.ms": "-1" } }]);
    // Enough batches for a snapshot at the stop.
    for (let at = 0; at < 80; at++) {
      await using producer = ottla.producer({ lingerMs: 0, idempotent: limit === 200 });
      await producer.send("crowd", record);
    }
    await finish(again, formatFolder);
  }
}

/**
 * Starts the node again with an object store, and leaves restore points of everything. The small partitions share packs. The tiered topic
 * has enough extents for a page, and its oldest records are only in the store.
 */
async function backUp(formatFolder: string): Promise<void> {
  // The cluster's events keep the URL, which should not name the checkout.
  const store = await mkdtemp(join(tmpdir(), "ottla-store-"));
  const settings = {
    ...options.settings,
    "remote.storage.url": pathToFileURL(store).href,
    "remote.storage.object.bytes": "2048",
    "remote.backup.interval.ms": "2000",
    "log.retention.check.interval.ms": "200",
  };
  await using again = await NodeProcess.start({ ...options, settings });
  await using ottla = new Ottla({ bootstrap: again.bootstrap });
  const admin = ottla.admin();
  const configs = { "retention.ms": "-1", "segment.bytes": "2048", "remote.storage.enable": "true", "local.retention.bytes": "2048" };
  await admin.createTopics([{ name: "archive", partitions: 1, configs }]);
  await using producer = ottla.producer();
  for (let at = 0; at < 12; at++)
    await producer.send("archive", { key: null, value: `${at}`.padEnd(900, "."), timestamp: Date.UTC(2020, 5, 1) });
  const sentMs = Date.now();
  const [archive] = await admin.describeTopics(["archive"]);
  while (
    (await readdir(join(dataDir, "log", `${Buffer.from(archive?.id ?? "", "base64url").toString("hex")}-0`))).some((name) =>
      /^0+\.log$/.test(name),
    )
  )
    await pause(100);
  while (Date.now() < sentMs + 5000 || (await admin.describeBackup()).lagMs > 0) await pause(100);
  await finish(again, formatFolder);
  await cp(store, join(formatFolder, "store"), { recursive: true });
  await rm(store, { recursive: true });
}

/**
 * Starts the node again, has records acknowledged, and leaves what a power failure can leave: the segments and the directories of logs are
 * as they were before, and those records are only in the write journal.
 */
async function crash(formatFolder: string): Promise<void> {
  const logs = join(dataDir, "log");
  await using again = await NodeProcess.start(options);
  await using ottla = new Ottla({ bootstrap: again.bootstrap });
  const before = await readdir(logs, { recursive: true });
  const segments = before.filter((name) => name.endsWith(".log")).map((name) => join(logs, name));
  const sizes = await Promise.all(segments.map(async (path) => ({ path, size: (await stat(path)).size })));
  await ottla.admin().createTopics([{ name: "unsynced", partitions: 2, configs: { "retention.ms": "-1" } }]);
  const record = { key: null, value: "only in the journal", timestamp: Date.UTC(2020, 4, 1) };
  await using producer = ottla.producer();
  for (const partition of [0, 1, 0]) await producer.send("unsynced", { ...record, partition });
  await producer.send("orders", record);
  await writeFile(join(formatFolder, "served.json"), `${JSON.stringify(await served(again), null, 2)}\n`);
  await again.kill();
  for (const { path, size } of sizes) await truncate(path, size);
  for (const entry of await readdir(logs, { withFileTypes: true }))
    if (entry.isDirectory() && !before.includes(entry.name)) await rm(join(logs, entry.name), { recursive: true });
}

/** Leaves a member in a group of each type that the build knows. */
async function joinGroups({ kafkaBootstrap }: NodeProcess): Promise<void> {
  await using wire = await KafkaWire.connect(kafkaBootstrap[0] ?? "");
  const { apiKeys } = await wire.ask(apis.apiVersions, 0, { clientSoftwareName: "", clientSoftwareVersion: "" });
  const knows = ({ key }: { readonly key: number }): boolean => apiKeys.some(({ apiKey }) => apiKey === key);
  if (knows(apis.joinGroup)) {
    const group = { groupId: "packing", sessionTimeoutMs: 1_800_000, rebalanceTimeoutMs: 10_000, protocolType: "consumer" };
    const joined = await wire.ask(apis.joinGroup, 3, { ...group, memberId: "", protocols: [{ name: "range", metadata: readsFlights }] });
    const { memberId, generationId } = joined;
    const assignment = kafka.encodeAssignment([{ name: "flights", partitions: [0, 1] }]);
    await wire.ask(apis.syncGroup, 2, { groupId: "packing", generationId, memberId, assignments: [{ memberId, assignment }] });
  }
  if (knows(apis.consumerGroupHeartbeat)) {
    const member = { groupId: "shipping", memberId: "shipper", memberEpoch: 0, subscribedTopicRegex: null };
    await wire.ask(apis.consumerGroupHeartbeat, 1, {
      ...member,
      rebalanceTimeoutMs: 10_000,
      subscribedTopicNames: ["flights"],
      topicPartitions: [],
    });
  }
}

/** Leaves a transaction of each kind, and a compacted topic. */
async function transact({ bootstrap, kafkaBootstrap }: NodeProcess): Promise<void> {
  await using ottla = new Ottla({ bootstrap });
  const admin = ottla.admin();
  const compacted = { "cleanup.policy": "compact", "segment.bytes": "1024", "min.cleanable.dirty.ratio": "0" };
  await admin.createTopics([
    { name: "payments", partitions: 1, configs: { "retention.ms": "-1" } },
    { name: "prices", partitions: 1, configs: compacted },
  ]);
  const timestamp = Date.UTC(2020, 2, 1);
  await using producer = ottla.producer({ transactionalId: "cashier" });
  {
    await using consumer = ottla.consumer({ group: "paying", topics: ["orders"], autoCommit: false, offsetReset: "earliest" });
    for await (const _ of consumer) break;
    await producer.transaction(async (tx) => {
      await tx.send("payments", { key: "1", value: "paid", timestamp });
      await tx.commitOffsets(consumer);
    });
  }
  const mistake = new Error("a mistake");
  await producer
    .transaction(async (tx) => {
      await tx.send("payments", { key: "2", value: "never paid", timestamp });
      throw mistake;
    })
    .catch((error: unknown) => {
      if (error !== mistake) throw error;
    });

  // Its time begins anew when a node starts, so that it is still open when the directory is opened.
  const vanished = { transactionalId: "vanished", transactionTimeoutMs: 900_000 };
  await using wire = await KafkaWire.connect(kafkaBootstrap[0] ?? "");
  const { producerId, producerEpoch } = await wire.ask(apis.initProducerId, 4, vanished);
  const open = [{ key: Buffer.from("3"), value: Buffer.from("undecided"), timestamp }];
  const records = encodeBatchSync(open, { producerId, producerEpoch, baseSequence: 0, isTransactional: true });
  const topicData = [{ name: "payments", partitionData: [{ index: 0, records }] }];
  await wire.ask(apis.produce, 12, { transactionalId: "vanished", acks: -1, timeoutMs: 5_000, topicData });

  await admin.alterConfigs([{ resource: { broker: "default" }, set: { "log.cleaner.backoff.ms": "100" } }]);
  await using prices = ottla.producer({ lingerMs: 0 });
  let sent = 0;
  do {
    for (const key of ["gold", "silver", "gone"]) {
      const value = key === "gone" && sent > 0 ? null : `${key} costs ${sent}`;
      await prices.send("prices", { key, value, timestamp: timestamp + sent });
      sent += 1;
    }
  } while ((await recordsOf(ottla, ["prices"])).length === sent);
  // Whoever opens the directory finds it as it is now.
  await admin.alterConfigs([{ resource: { topic: "prices" }, set: { "min.cleanable.dirty.ratio": "1" } }]);
}

/** Leaves a compacted topic that has lost transaction markers, but no tombstone. */
async function removeMarkers({ bootstrap, kafkaBootstrap }: NodeProcess): Promise<void> {
  await using ottla = new Ottla({ bootstrap });
  const configs = { "cleanup.policy": "compact", "segment.bytes": "1024", "min.cleanable.dirty.ratio": "0", "delete.retention.ms": "0" };
  await ottla.admin().createTopic({ name: "totals", partitions: 1, configs });
  await using producer = ottla.producer({ transactionalId: "adder" });
  await using wire = await KafkaWire.connect(kafkaBootstrap[0] ?? "");
  const topics = [{ topic: "totals", partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1 << 20 }] }];
  for (let hasFirstMarker = true; hasFirstMarker; await pause(100)) {
    await producer.transaction((tx) => tx.send("totals", { key: "sum", value: "1", timestamp: Date.UTC(2020, 2, 1) }));
    const { responses } = await wire.ask(apis.fetch, 11, {
      replicaId: -1,
      maxWaitMs: 0,
      minBytes: 0,
      topics,
      forgottenTopicsData: [],
      rackId: "",
    });
    const stored = [...batches(responses[0]?.partitions[0]?.records ?? new Uint8Array())].map(({ header }) => header);
    hasFirstMarker = stored.length < 3 || stored.some(({ baseOffset, isControl }) => baseOffset === 1 && isControl);
  }
  // Whoever opens the directory finds it as it is now.
  await ottla
    .admin()
    .alterConfigs([
      { resource: { topic: "totals" }, set: { "min.cleanable.dirty.ratio": "1", "delete.retention.ms": "9223372036854775807" } },
    ]);
}

/** Leaves a topic with an empty cleanup.policy, and the settings that hold retention back. */
async function keepRecords({ bootstrap }: NodeProcess): Promise<void> {
  await using ottla = new Ottla({ bootstrap });
  const until = String(Date.UTC(2020, 3, 1));
  const configs = { "cleanup.policy": "", "retention.paused.until.ms": until, "delayed.jobs.until.ms": until };
  await ottla.admin().createTopic({ name: "ledger", partitions: 1, configs });
  await ottla.producer().send("ledger", { value: "kept", timestamp: Date.UTC(2020, 2, 1) });
}

/** Leaves users, rules about who may do what, and quotas. */
async function admit({ bootstrap }: NodeProcess): Promise<void> {
  await using ottla = new Ottla({ bootstrap });
  const admin = ottla.admin();
  await admin.setPasswords([
    { name: "alice", password: "pencil" },
    { name: "bob", password: "crayon" },
  ]);
  const rule = { principal: "User:alice", operation: "write", resourceType: "topic", resource: "orders" } as const;
  await admin.createAcls([
    rule,
    { ...rule, operation: "read", prefixed: true, host: "10.0.0.0/8" },
    { ...rule, principal: "User:bob", deny: true },
  ]);
  await admin.alterQuotas([
    { user: "alice", clientId: null, limits: { producer_byte_rate: 1_000_000 } },
    { ip: "10.0.0.7", limits: { connection_creation_rate: 0.5 } },
  ]);
}

/** Leaves a share group that has finished most of a topic, but not a record that failed and one that was sent for later. */
async function share({ bootstrap }: NodeProcess): Promise<void> {
  await using ottla = new Ottla({ bootstrap });
  await ottla.admin().createTopics([{ name: "parcels", partitions: 1, configs: { "retention.ms": "-1" } }]);
  const timestamp = Date.UTC(2020, 3, 1);
  const sent = { key: null, timestamp };
  await ottla
    .producer()
    .sendAll("parcels", [
      ...["0", "1", "heavy", "3"].map((value) => ({ ...sent, value })),
      { ...sent, value: "in eighty years", deliverAt: Date.UTC(2100, 0, 1) },
      ...["5", "6"].map((value) => ({ ...sent, value })),
    ]);
  const consumer = ottla.consumer({ shareGroup: "sorting", topics: ["parcels"] });
  let done = 0;
  await consumer.run({
    retry: { attempts: 10, backoffMs: 3_600_000 },
    eachRecord: ({ value }) => {
      if (String(value) === "heavy") throw new Error("it is too heavy");
      if (++done === 5) void consumer.close();
    },
  });
}

/**
 * Leaves a record in a partition that the share group has never fetched from. It is left for the group only because of its stored
 * subscription.
 */
async function addSharedPartition({ bootstrap }: NodeProcess): Promise<void> {
  await using ottla = new Ottla({ bootstrap });
  await ottla.admin().createPartitions("parcels", 2);
  await ottla.producer().send("parcels", { partition: 1, key: null, value: "in a new partition", timestamp: Date.UTC(2020, 3, 2) });
}

/**
 * Leaves schemas with a reference, an import, settings and a topic that validates ids. Version 2 of `readings-value` is soft-deleted, and
 * version 3, which had the highest id, 41, is deleted permanently.
 */
async function registerSchemas({ bootstrap, http }: NodeProcess): Promise<void> {
  const record = (name: string, ...fields: object[]): string => JSON.stringify({ type: "record", name, fields });
  const register = (subject: string, body: object) => askRegistry<{ id: number }>(http, "POST", `/subjects/${subject}/versions`, body);
  const references = [{ name: "Place", subject: "place", version: 1 }];
  const reading = (...more: string[]): object => ({
    schema: record("Reading", { name: "place", type: "Place" }, ...more.map((name) => ({ name, type: "int", default: 0 }))),
    references,
  });
  await askRegistry(http, "PUT", "/config", { compatibility: "FULL" });
  await register("place", { schema: record("Place", { name: "city", type: "string", doc: "ä€😀" }) });
  const { id } = await register("readings-value", reading());
  await register("readings-value", reading("wind"));
  await askRegistry(http, "PUT", "/config/place", { compatibility: "NONE", compatibilityPolicy: "LENIENT", normalize: true });
  await askRegistry(http, "PUT", "/mode/imported", { mode: "IMPORT" });
  await register("imported", { schema: '"string"', id: 40, version: 7 });
  await register("readings-value", reading("wind", "rain"));
  for (const version of ["2", "3", "3?permanent=true"]) await askRegistry(http, "DELETE", `/subjects/readings-value/versions/${version}`);

  await using ottla = new Ottla({ bootstrap });
  const configs = { "retention.ms": "-1", "confluent.value.schema.validation": "true" };
  await ottla.admin().createTopics([{ name: "readings", partitions: 1, configs }]);
  const value = Buffer.from([0, 0, 0, 0, id, 8, ...Buffer.from("Oslo")]);
  await ottla.producer().send("readings", { key: null, value, timestamp: Date.UTC(2020, 4, 1) });
}

/** Leaves a mirror that has gaps, a copied group offset and a known user, a finished mirror, and a topic with a copied default retention. */
async function mirror({ bootstrap }: NodeProcess): Promise<void> {
  const sourceDir = await mkdtemp(join(tmpdir(), "ottla-source-"));
  {
    await using source = await NodeProcess.start({ ...options, dataDir: sourceDir });
    await using ottla = new Ottla({ bootstrap: source.bootstrap });
    await using producer = ottla.producer({ transactionalId: "clerk" });
    for (const name of ["mirrored", "moved"]) {
      await ottla.admin().createTopic({ name, partitions: 1, configs: { "retention.ms": "-1" } });
      for (const value of ["a", "b"]) await producer.transaction((tx) => tx.send(name, { value, timestamp: Date.UTC(2020, 6, 1) }));
    }
    await ottla.admin().commitGroupOffsets("moving", [{ topic: "mirrored", partition: 0, offset: 2 }]);
    await ottla.admin().setPasswords([{ name: "carol", password: "brush" }]);
    const worker = ottla.consumer({ shareGroup: "moving-jobs", topics: ["mirrored"] });
    await worker.run({
      retry: { attempts: 10, backoffMs: 3_600_000 },
      eachRecord: ({ value }) => {
        if (String(value) === "a") throw new Error("it stays unfinished");
        void worker.close();
      },
    });
    const route = ["--from", source.bootstrap.join(), "--to", bootstrap.join()];
    const run = (...args: string[]) => promisify(execFile)(process.execPath, [options.launcher, "mirror", ...args, ...route]);
    const started = run("start");
    while (!(await run("status")).stdout.includes("Nothing blocks")) await pause(100);
    started.child.kill();
    await started;
    await run("finish", "--topics", "moved", "--quiet-for", "0s");
  }
  await rm(sourceDir, { recursive: true });
  await using target = new Ottla({ bootstrap });
  const { features } = await target.admin().describeCluster();
  if (features.some(({ name, level }) => name === "metadata.version" && level < 17)) return;
  const configs = { "retention.ms": "86400000", "mirror.default.retention.ms": "86400000" };
  await target.admin().createTopic({ name: "copied-default", partitions: 1, configs });
}

async function fill(bootstrap: readonly string[]): Promise<void> {
  await using ottla = new Ottla({ bootstrap });
  const admin = ottla.admin();
  // Without retention.ms the records would be gone a week later.
  const small = { "retention.ms": "-1", "segment.bytes": "1024", "index.interval.bytes": "256", "max.message.bytes": "100000" };
  await admin.createTopics([
    { name: "flights", partitions: 1, configs: small },
    { name: "orders", partitions: 1, configs: { "retention.ms": "-1" } },
    { name: "discarded", partitions: 1 },
  ]);
  await admin.createPartitions("flights", 2);
  await admin.deleteTopics(["discarded"]);
  await admin.alterConfigs([
    { resource: { broker: 1 }, set: { "leader.replication.throttled.rate": "1000000" } },
    { resource: { broker: "default" }, set: { "follower.replication.throttled.rate": "2000000" } },
  ]);

  const firstMs = Date.UTC(2020, 0, 1);
  await using producer = ottla.producer({ lingerMs: 0 });
  for (let at = 0; at < 12; at++) {
    const value = `flight ${at} ä€😀 ${"x".repeat(20 * at)}`;
    await producer.send("flights", { partition: at % 4 === 3 ? 1 : 0, key: `key ${at}`, value, timestamp: firstMs + at });
  }
  for (const [at, compression] of (["gzip", "snappy", "lz4", "zstd"] as const).entries()) {
    await using compressing = ottla.producer({ compression });
    const records = [1, 2].map((number) => ({ key: compression, value: `${number} `.repeat(50), timestamp: firstMs + 100 + at }));
    await compressing.sendAll("orders", records);
  }
  const headers = [
    ["trace", "a"],
    ["trace", null],
    ["empty", ""],
  ] as const;
  await producer.sendAll("orders", [
    { key: null, value: "no key", timestamp: firstMs + 200, headers },
    { key: "deleted", value: null, timestamp: firstMs + 201 },
    { key: "", value: "", timestamp: firstMs + 202 },
  ]);

  await admin.deleteRecords([{ topic: "flights", partition: 0, before: 3 }]);
  await admin.commitGroupOffsets("billing", [
    { topic: "flights", partition: 0, offset: 5, metadata: "here" },
    { topic: "orders", partition: 0, offset: 2 },
  ]);
}
