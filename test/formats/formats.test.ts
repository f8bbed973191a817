import { existsSync } from "node:fs";
import { cp, readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { Ottla } from "@ottla/client";
import { nodeHost, silentLogger } from "@ottla/host";
import { metadataVersions } from "@ottla/metadata";
import { Node, restoreCluster } from "@ottla/node";
import { type BatchHeader, batches, encodeBatchSync, errors, kafka, setBaseOffset } from "@ottla/protocol";
import { listPoints, verify } from "@ottla/remote";
import { describe, expect, onTestFinished, test } from "vitest";
import { temporaryDirectory } from "../command/ottla.ts";
import { KafkaWire } from "../compat/rig/wire.ts";
import { askRegistry } from "./registry.ts";
import { recordsOf, type Served, served } from "./served.ts";

const { apis } = kafka;
const folder = fileURLToPath(new URL(".", import.meta.url));
const formats = (await readdir(folder, { withFileTypes: true })).filter((entry) => entry.isDirectory()).map(({ name }) => name);

// Half of a test's time is spent waiting for the disk and for sockets.
describe.concurrent.each(formats)("a data directory of format %s", (format) => {
  test("opens whole, takes new records, and opens whole again", async () => {
    await using copy = await copyOf(format);
    const before = await servedBefore(format);
    const added = { key: "new", value: "written after the upgrade", timestamp: Date.UTC(2020, 1, 1) };
    let offset: number;
    {
      await using node = await startNode(copy.path);
      expect(await servedBy(node)).toEqual(before);
      for (const user of before.access?.users ?? []) await expectPassword(node, user);
      await using ottla = new Ottla({ bootstrap: node.bootstrap });
      await using producer = ottla.producer();
      ({ offset } = await producer.send("orders", { ...added, partition: 0 }));
    }
    await using node = await startNode(copy.path);
    const behind = before.records.findLastIndex(({ at }) => at === "orders-0") + 1;
    expect(await servedBy(node)).toEqual({
      ...before,
      offsets: { ...before.offsets, "orders-0": [0, offset + 1] },
      records: before.records.toSpliced(behind, 0, { at: "orders-0", offset, ...added, headers: [] }),
    });
    expect(offset).toBe(before.offsets["orders-0"]?.[1]);
  });

  test("still knows its idempotent producers: a batch sent again is recognised, the next one is taken, a gap is refused", async () => {
    await using copy = await copyOf(format);
    await using node = await startNode(copy.path);
    await using wire = await KafkaWire.connect(node.kafkaBootstrap[0]!);
    const { header, bytes } = await lastBatch(wire, "flights", 0);
    setBaseOffset(bytes, 0);
    expect(await produce(wire, bytes)).toMatchObject({ errorCode: 0, baseOffset: header.baseOffset });
    expect((await produce(wire, following(header, 2))).errorCode).toBe(errors.OUT_OF_ORDER_SEQUENCE_NUMBER.code);
    expect(await produce(wire, following(header, 1))).toMatchObject({ errorCode: 0, baseOffset: header.lastOffset + 1 });
    const fresh = await wire.ask(apis.initProducerId, 4, { transactionalId: null, transactionTimeoutMs: 0 });
    expect(fresh.errorCode).toBe(0);
    expect(fresh.producerId).toBeGreaterThan(header.producerId);
  });

  test("is raised to the newest metadata.version when the operator says so, and its groups can then have members", async () => {
    await using copy = await copyOf(format);
    const before = await servedBefore(format);
    await using node = await startNode(copy.path);
    await using ottla = new Ottla({ bootstrap: node.bootstrap });
    const { features } = await ottla.admin().describeCluster();
    const newest = features.find(({ name }) => name === "metadata.version")!.supportedMax;
    await ottla.admin().updateFeature("metadata.version", newest);
    expect(await servedBy(node)).toEqual({ ...before, metadataVersion: newest });
    await using wire = await KafkaWire.connect(node.kafkaBootstrap[0]!);
    const joined = await wire.ask(apis.joinGroup, 3, {
      groupId: "billing",
      sessionTimeoutMs: 10_000,
      rebalanceTimeoutMs: 10_000,
      memberId: "",
      protocolType: "consumer",
      protocols: [{ name: "range", metadata: Buffer.from("orders") }],
    });
    expect(joined).toMatchObject({ errorCode: 0, generationId: 1, leader: joined.memberId });
  });
});

// Format 4 has no numbers of transactions, and up to format 15 a partition does not say whether its elections were clean.
describe.concurrent.each(["4", "15", "16-release"])("the open transaction in a directory of format %s", (format) => {
  test.each([true, false])("is ended by its producer (commit: %s)", async (commit) => {
    await using copy = await copyOf(format);
    await using node = await startNode(copy.path);
    await using ottla = new Ottla({ bootstrap: node.bootstrap });
    const producer = (await ottla.admin().listTransactions()).find(({ transactionalId }) => transactionalId === "vanished")!;
    await ottla.context.cluster.call("endTransaction", { case: "endTransaction", value: { producer, commit } });
    await ottla.producer().send("payments", { value: "later" });
    const values = (await recordsOf(ottla, ["payments"])).map(({ value }) => value);
    expect(values).toEqual(commit ? ["paid", "undecided", "later"] : ["paid", "later"]);
  });
});

test("the changes of format 17-changes are still known", async () => {
  await using copy = await copyOf("17-changes");
  await using node = await startNode(copy.path);
  await using ottla = new Ottla({ bootstrap: node.bootstrap });
  const changes = await ottla.admin().describeChanges({ limit: 1000 });
  expect(changes.map(({ resourceType }) => resourceType)).toEqual(expect.arrayContaining(["topic", "group", "user", "acl", "subject"]));
  expect(changes).toContainEqual(expect.objectContaining({ user: "User:ANONYMOUS", item: "alterBalance", after: "rate=123456" }));
});

test("a reader of format 18 is told of no removed tombstones where only markers were removed", async () => {
  await using copy = await copyOf("18");
  await using node = await startNode(copy.path);
  const response = await fetch(`http://${httpOf(node)}/api/topics/totals/records?from=1`);
  expect([response.status, response.headers.get("ottla-missed-tombstones")]).toEqual([200, null]);
});

test("the balance of format 17-balance is still known", async () => {
  await using copy = await copyOf("17-balance");
  await using node = await startNode(copy.path);
  await using ottla = new Ottla({ bootstrap: node.bootstrap });
  expect(await ottla.admin().describeBalance()).toMatchObject({ phase: "finished", automatic: false, rate: 123_456 });
});

test.each([
  { format: "16-release", level: 16 },
  { format: "16-release", level: 17 },
  { format: "17", level: 17 },
])("the share groups of format $format continue at level $level", async ({ format, level }) => {
  await using copy = await copyOf(format);
  await using node = await startNode(copy.path);
  await using ottla = new Ottla({ bootstrap: node.bootstrap });
  await ottla.admin().updateFeature("metadata.version", level);
  await expect(ottla.admin().deleteGroups(["sorting"])).rejects.toThrow("it had members before the last controller election");
  const deliveries = async (shareGroup: string, count: number): Promise<string[]> => {
    const seen: string[] = [];
    const worker = ottla.consumer({ shareGroup, topics: ["repairs"] });
    await worker.run({
      eachRecord: ({ offset }, { attempt }) => {
        if (seen.push(`${offset} in attempt ${attempt}`) === count) void worker.close();
      },
    });
    return seen.sort();
  };
  const firstAttempts = (...offsets: number[]): string[] => offsets.map((offset) => `${offset} in attempt 1`);
  expect(await deliveries("resetting", 3)).toEqual(firstAttempts(7, 8, 9));
  expect(await deliveries("repairing", 5)).toEqual(["0 in attempt 3", ...firstAttempts(4, 5, 8, 9)]);
  const deadLetters = async (): Promise<unknown[]> =>
    (await recordsOf(ottla, ["dlq.repairs"])).map(({ headers }) =>
      ["offset", "delivery.count", "message"].map((name) => Object.fromEntries(headers)[`__dlq.errors.${name}`]),
    );
  await expect.poll(deadLetters, { timeout: 20_000 }).toEqual([
    ["1", "5", expect.not.stringContaining("rejected")],
    ["2", "1", expect.stringContaining("rejected")],
  ]);
});

test("a registry of format 11 gives neither the id nor the version of a deleted schema again, and its topic still validates", async () => {
  await using copy = await copyOf("11");
  await using node = await startNode(copy.path);
  const path = "/subjects/readings-value/versions";
  await askRegistry(httpOf(node), "PUT", "/config", { compatibility: "NONE" });
  await askRegistry(httpOf(node), "POST", path, { schema: '"long"' });
  expect(await askRegistry(httpOf(node), "GET", `${path}/latest`)).toMatchObject({ id: expect.toSatisfy((id) => id > 41), version: 4 });
  await using ottla = new Ottla({ bootstrap: node.bootstrap });
  await expect(ottla.producer().send("readings", { value: "plain" })).rejects.toThrow("has no schema id");
});

describe.each(formats.filter((format) => existsSync(join(folder, format, "store"))))("an object store of format %s", (format) => {
  const url = pathToFileURL(join(folder, format, "store")).href;

  test("is intact", async () => {
    const { objectStores, codecs } = nodeHost();
    const store = objectStores!.open(url);
    onTestFinished(() => store.close());
    const { signal } = new AbortController();
    const points = await listPoints(store, signal);
    expect(await verify({ store, codecs, points }, signal)).toMatchObject({ newestIntactMs: points.at(-1)!.timeMs, problems: [] });
  });

  test("restores what the cluster served, without its open transaction", async () => {
    await using directory = await temporaryDirectory();
    const before = await servedBefore(format);
    const address = { host: "127.0.0.1", port: 9095 };
    await restoreCluster({ from: url, dataDir: join(directory.path, "data"), nodeId: 1, address, voters: [1] });
    await using node = await startNode(directory.path);
    const { metadataVersion, topicIds, committed, access, shared, registry, records, offsets } = before;
    const [start, end] = offsets["payments-0"]!;
    const withAbortMarker = { ...offsets, "payments-0": [start, end + 1] };
    expect(await servedBy(node)).toMatchObject({
      metadataVersion,
      topicIds,
      committed,
      access,
      shared,
      registry,
      records,
      offsets: withAbortMarker,
    });
  });
});

async function copyOf(format: string): ReturnType<typeof temporaryDirectory> {
  const copy = await temporaryDirectory();
  await cp(join(folder, format), copy.path, { recursive: true });
  return copy;
}

async function servedBefore(format: string): Promise<Served> {
  const told: Served = JSON.parse(await readFile(join(folder, format, "served.json"), "utf8"));
  // The builds that wrote the directories told -1, which stands for a majority, where Kafka's tools expect the number that it means.
  const common = told.settings["broker default"];
  const named = common?.["min.insync.replicas"] === "-1" ? { ...common, "min.insync.replicas": "1" } : common;
  // Data of an old level moves up by itself, but no further than the last release can follow.
  const metadataVersion = Math.max(told.metadataVersion, metadataVersions.min);
  return { ...told, metadataVersion, settings: { ...told.settings, ...(named && { "broker default": named }) } };
}

/** @param directory has the data directory, and perhaps an object store */
function startNode(directory: string): Promise<Node> {
  const store = join(directory, "store");
  return Node.start({
    config: {
      "data.dir": join(directory, "data"),
      "remote.storage.url": existsSync(store) ? pathToFileURL(store).href : "",
      listeners: "127.0.0.1:0",
      "grpc.listeners": "127.0.0.1:0",
      "node.listeners": "127.0.0.1:0",
      "http.api.enable": "local",
      "http.listeners": "127.0.0.1:0",
      // The directory has users and ACLs, which the test reads without a login.
      "authorizer.class.name": "",
      // The directory was written long ago; by default its producers and committed offsets would be forgotten by now, and its
      // compacted topic would be compacted again.
      "log.cleaner.max.compaction.lag.ms": Number.MAX_SAFE_INTEGER,
      "producer.id.expiration.ms": Number.MAX_SAFE_INTEGER,
      "offsets.retention.minutes": 2 ** 31 - 1,
    },
    logger: silentLogger,
  });
}

function httpOf({ httpAddress }: Node): string {
  return `127.0.0.1:${httpAddress?.port}`;
}

function servedBy(node: Node): Promise<Served> {
  return served({ bootstrap: node.bootstrap, kafkaBootstrap: node.kafkaBootstrap, http: httpOf(node) });
}

/** The user gets in with the password of the directory, and with no other. */
async function expectPassword({ bootstrap }: Node, user: string): Promise<void> {
  await using ottla = new Ottla({ bootstrap, user, password: user === "alice" ? "pencil" : "crayon" });
  await ottla.connect();
  await using wrong = new Ottla({ bootstrap, user, password: "eraser" });
  await expect(wrong.connect()).rejects.toThrow("the credentials are not valid");
}

async function lastBatch(wire: KafkaWire, topic: string, partition: number): Promise<{ header: BatchHeader; bytes: Uint8Array }> {
  const asked = { replicaId: -1, maxWaitMs: 0, minBytes: 0, forgottenTopicsData: [], rackId: "" };
  const listed = await wire.ask(apis.listOffsets, 1, {
    replicaId: -1,
    topics: [{ name: topic, partitions: [{ partitionIndex: partition, timestamp: -1 }] }],
  });
  const fetchOffset = listed.topics[0]!.partitions[0]!.offset - 1;
  const partitions = [{ partition, fetchOffset, partitionMaxBytes: 1 << 20 }];
  const { responses } = await wire.ask(apis.fetch, 11, { ...asked, topics: [{ topic, partitions }] });
  const [last] = batches(responses[0]!.partitions[0]!.records!);
  return { header: last!.header, bytes: last!.bytes.slice() };
}

/** A batch of the same producer.
 * @param ahead 1: the one that it would send next */
function following({ producerId, producerEpoch, lastSequence }: BatchHeader, ahead: number): Uint8Array {
  const record = { key: null, value: Buffer.from("next"), timestamp: Date.UTC(2020, 1, 1) };
  return encodeBatchSync([record], { producerId, producerEpoch, baseSequence: lastSequence + ahead });
}

async function produce(wire: KafkaWire, records: Uint8Array): Promise<{ errorCode: number; baseOffset: number }> {
  const topicData = [{ name: "flights", partitionData: [{ index: 0, records }] }];
  const { responses } = await wire.ask(apis.produce, 7, { transactionalId: null, acks: -1, timeoutMs: 5000, topicData });
  return responses[0]!.partitionResponses[0]!;
}
