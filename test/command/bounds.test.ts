// What an operator sees when something that grows nears its limit, on a real node.
import { mkdtemp, rm } from "node:fs/promises";
import net from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import tls from "node:tls";
import { Ottla } from "@ottla/client";
import { nodeHost, silentLogger } from "@ottla/host";
import { Node, type Settings } from "@ottla/node";
import { expect, onTestFinished, test } from "vitest";
import { ottla } from "./ottla.ts";

const API_VERSIONS_REQUEST = Buffer.from("0000000e001200000000000100046c65616b", "hex");

async function startNode(settings: Settings, openFilesLimit?: number) {
  const directory = await mkdtemp(join(tmpdir(), "ottla-bounds-"));
  const host = { ...nodeHost(), openFilesLimit };
  const anyPort = { listeners: "127.0.0.1:0", "grpc.listeners": "127.0.0.1:0", "node.listeners": "127.0.0.1:0", "http.listeners": "" };
  const node = await Node.start({ host, logger: silentLogger, config: { "data.dir": directory, ...anyPort, ...settings } });
  const client = new Ottla({ bootstrap: node.bootstrap, logger: false });
  onTestFinished(async () => {
    await client.close();
    await node.close();
    await host.network.close();
    await rm(directory, { recursive: true, force: true });
  });
  const run = (...words: string[]) => ottla([...words, "-b", node.bootstrap.join()]);
  /** Runs the command that a message suggests. */
  const follow = (message = "", ...more: string[]) => run(...(/`ottla ([^`]+)`/.exec(message)?.[1] ?? "").split(" "), ...more);
  const used = (name: string) => {
    const metric = node.samples().find((each) => each.name === "ottla_limit_used");
    return metric?.type === "gauge" ? metric.values.find(({ labels }) => labels["name"] === name)?.value : undefined;
  };
  return { node, client, admin: client.admin(), run, follow, used };
}

test("committed offsets need attention from 80 % on, and deleting idle groups makes room", async () => {
  const { admin, run, follow, used } = await startNode({ "offsets.max.count": 10 });
  await admin.createTopic({ name: "orders", partitions: 1 });
  const commit = (group: string) => admin.commitGroupOffsets(group, [{ topic: "orders", partition: 0, offset: 0 }]);
  for (let n = 0; n < 7; n++) await commit(`dead-${n}`);
  expect(await admin.describeHealth()).toMatchObject({ headline: "Healthy" });
  await commit("dead-7");
  const near = { name: "committed_offsets", used: 8, limit: 10 };
  expect(await admin.describeHealth()).toMatchObject({ headline: "Needs attention", healthy: true, nearLimits: [near] });
  await commit("dead-8");
  await commit("dead-9");
  await expect(commit("new")).rejects.toThrow("ottla group delete --idle-for");
  const status = await run("cluster", "status", "--exit-code");
  expect(status.code).toBe(0);
  expect(status.stdout).toMatch(/^Needs attention\nThe cluster has 10 committed offsets, and its limit is 10\. Now a group cannot commit/);

  expect((await follow(status.stdout, "--execute")).stdout + (await run("group", "delete", "--idle-for", "1h")).stdout).not.toContain(
    "dead",
  );
  expect((await run("group", "delete", "--idle-for", "0s")).stdout).toContain("dead-9");
  expect(used("committed_offsets")).toBe(10);
  await run("group", "delete", "--idle-for", "0s", "--execute");
  expect(used("committed_offsets")).toBe(0);
  await commit("new");
  expect(await admin.describeHealth()).toMatchObject({ headline: "Healthy" });
});

test("producer states need attention from 80 % on, and aborted transactions are counted", async () => {
  const { client, admin, used } = await startNode({ "producer.state.max.count": 5 });
  await admin.createTopic({ name: "logs", partitions: 1 });
  const aborted = client.producer({ transactionalId: "undecided" }).transaction(async (tx) => {
    await tx.send("logs", { value: "never" });
    throw new Error("a mistake");
  });
  await expect(aborted).rejects.toThrow("a mistake");
  await expect.poll(() => used("aborted_transactions")).toBe(1);
  for (const value of ["a", "b"]) await client.producer().send("logs", { value });
  expect(await admin.describeHealth()).toMatchObject({ headline: "Healthy" });
  await client.producer().send("logs", { value: "c" });
  const near = { name: "producer_states", used: 4, limit: 5 };
  expect(await admin.describeHealth()).toMatchObject({ headline: "Needs attention", nearLimits: [near] });
});

test("the status names the command that lets retention pass a timestamp in the future", async () => {
  const { client, admin, follow } = await startNode({});
  const configs = { "retention.ms": "1", "segment.bytes": "1048576", "message.timestamp.after.max.ms": "9223372036854775807" };
  await admin.createTopic({ name: "odd", partitions: 1, configs });
  const producer = client.producer();
  await producer.send("odd", { value: "microseconds", timestamp: Date.now() * 1000 });
  for (let n = 0; n < 3; n++) await producer.send("odd", { value: Buffer.alloc(600_000) });
  await expect.poll(async () => (await admin.describeHealth()).headline).toBe("Needs attention");
  const message = (await admin.describeHealth()).nearLimits?.[0]?.message;
  expect(message).toContain("ottla topic trim odd --partition 0 --before 2");
  expect((await follow(message)).code).toBe(0);
  expect(await admin.describeHealth()).toMatchObject({ headline: "Healthy" });
});

test("the status names the commands that keep an abandoned share group from holding back retention", { tags: ["slow"] }, async () => {
  const { node, client, admin, run } = await startNode({ "log.retention.check.interval.ms": 20 });
  const group = "old workers";
  for (const name of ["jobs", "tasks"]) {
    await admin.createTopic({ name, partitions: 1 });
    await admin.resetShareGroup(group, [{ topic: name, partition: 0, offset: 0 }]);
    await client.producer().send(name, { value: "job", timestamp: Date.now() - 8 * 86_400_000 });
  }
  const heldTopics = async () => (await admin.describeHealth()).shareGroupHolds?.map(({ topic }) => topic).sort() ?? [];
  await expect.poll(heldTopics).toEqual(["jobs", "tasks"]);
  const { stdout } = await run("cluster", "status");
  expect(stdout).toMatch(new RegExp(`ottla group delete 'old workers' (-b|--bootstrap) ${node.bootstrap.join()}\n`));
  expect((await run("group", "delete", group, "--topic", "tasks")).code).toBe(0);
  await expect.poll(heldTopics).toEqual(["jobs"]);
  expect((await run("group", "delete", group)).code).toBe(0);
  await expect.poll(heldTopics).toEqual([]);
});

test("topic alter sets a retention.ms that ends the hold of a share group only with --force", { tags: ["slow"] }, async () => {
  const { client, admin, run } = await startNode({ "log.retention.check.interval.ms": 20 });
  await admin.createTopic({ name: "jobs", partitions: 1 });
  await admin.resetShareGroup("senders", [{ topic: "jobs", partition: 0, offset: 0 }]);
  await client.producer().send("jobs", { value: "job", timestamp: Date.now() - 40 * 86_400_000 });
  await expect.poll(async () => (await admin.describeHealth()).shareGroupHolds).toHaveLength(1);
  const raise = ["topic", "alter", "jobs", "--set", `retention.ms=${30 * 86_400_000}`];
  expect(await run(...raise)).toMatchObject({ code: 1, stderr: expect.stringMatching(/unfinished jobs.*--force/s) });
  expect(await run(...raise, "--force", "--validate-only")).toMatchObject({
    code: 0,
    stderr: expect.stringContaining("At the next check"),
  });
  expect((await admin.describeConfigs([{ topic: "jobs" }], { names: ["retention.ms"] }))[0]?.configs).toMatchObject([
    { source: "default" },
  ]);
  expect((await run(...raise, "--force")).code).toBe(0);
});

test("topic alter adds partitions to a topic with unfinished ordered jobs only with --force", { tags: ["slow"] }, async () => {
  const { client, admin, run } = await startNode({});
  await admin.createTopic({ name: "jobs", partitions: 1 });
  await admin.resetShareGroup("senders", [{ topic: "jobs", partition: 0, offset: 0 }]);
  await run("group", "config", "senders", "--set", "share.order=key");
  await client.producer().send("jobs", { key: "ann", value: "job" });
  const rejected = await run("topic", "alter", "jobs", "--partitions", "2");
  expect(rejected).toMatchObject({ code: 1, stderr: expect.stringContaining('share group "senders"') });
  expect(await run("topic", "alter", "jobs", "--partitions", "2", "--force")).toMatchObject({ code: 0, stderr: "" });
});

test.each(["plaintext", "TLS"])("a %s listener refuses connections for which there are no files, until others close", async (kind) => {
  const certificates = await mkdtemp(join(tmpdir(), "ottla-bounds-"));
  onTestFinished(() => rm(certificates, { recursive: true, force: true }));
  if (kind === "TLS") await ottla(["cert", "create", "--dir", certificates, "--node", "1"]);
  const settings = kind === "TLS" ? { listeners: "SSL://127.0.0.1:0", "ssl.keystore.location": join(certificates, "node-1.pem") } : {};
  const { node, admin, used } = await startNode(settings, 128);
  const port = Number(node.kafkaBootstrap[0]?.split(":").at(-1));
  const open = async (): Promise<net.Socket | null> => {
    const socket = kind === "TLS" ? tls.connect({ host: "127.0.0.1", port, rejectUnauthorized: false }) : net.connect(port, "127.0.0.1");
    socket.on("error", () => {}).write(API_VERSIONS_REQUEST);
    return await new Promise((resolve) => socket.once("data", () => resolve(socket)).once("close", () => resolve(null)));
  };
  const leaked: net.Socket[] = [];
  for (let socket = await open(); socket !== null && leaked.length < 100; socket = await open()) leaked.push(socket);
  expect(leaked).toHaveLength(28);
  expect(await admin.describeHealth()).toMatchObject({ nearLimits: [{ name: "kafka_connections", used: 28, limit: 28 }] });
  for (const socket of leaked) socket.destroy();
  await expect.poll(() => used("kafka_connections")).toBe(0);
  expect((await open())?.destroy()).toBeDefined();
});

test("a gRPC client is told why there is no room for its connection", async () => {
  const { node, used } = await startNode({}, 32);
  const clients = Array.from({ length: 8 }, () => new Ottla({ bootstrap: node.bootstrap, logger: false }));
  onTestFinished(async () => void (await Promise.all(clients.map((each) => each.close()))));
  for (const client of clients.slice(0, 7)) await client.admin().describeCluster();
  await expect(clients[7]?.admin().describeCluster({ timeoutMs: 1000 })).rejects.toThrow("ulimit -n");
  await Promise.all(clients.map((each) => each.close()));
  await expect.poll(() => used("grpc_connections")).toBe(0);
});

test("share groups and their waiting jobs need attention from 80 % on, and the error for a further group says how to make room", async () => {
  const { client, admin, run, used } = await startNode({ "group.share.max.count": 1, "group.share.max.unfinished.records": 200 });
  await admin.createTopic({ name: "jobs", partitions: 1 });
  const delayed = Array.from({ length: 160 }, () => ({ value: "later", deliverAt: Date.now() + 3_600_000 }));
  await client.producer().sendAll("jobs", [...delayed, { value: "now" }]);
  const runOneJob = async (shareGroup: string): Promise<void> => {
    const done = new AbortController();
    await using worker = client.consumer({ shareGroup, topics: ["jobs"] });
    await worker.run({ signal: done.signal, eachRecord: () => done.abort() });
  };
  await runOneJob("first");
  const { nearLimits } = await admin.describeHealth();
  expect(nearLimits?.map(({ name }) => name).sort()).toEqual(["share_groups", "waiting_jobs"]);
  expect([used("share_groups"), used("waiting_jobs"), used("group_settings")]).toEqual([1, 160, 0]);
  await expect(runOneJob("second")).rejects.toThrow("ottla group delete");
  await run("group", "delete", "first");
  expect(used("share_groups")).toBe(0);
});
