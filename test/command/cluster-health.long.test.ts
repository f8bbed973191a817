import { afterAll, beforeAll, expect, test } from "vitest";
import { NodeProcess } from "../rigs/node-process.ts";
import { freePort } from "../rigs/ports.ts";
import { ottla, temporaryDirectory } from "./ottla.ts";
import { shows, ThreeNodes } from "./three-nodes.ts";

let cluster: ThreeNodes;

beforeAll(async () => {
  cluster = await ThreeNodes.start();
  await Promise.all([cluster.run("topic create orders -r 3"), cluster.run("topic create few -r 2")]);
});

afterAll(() => cluster[Symbol.asyncDispose]());

/** The replicas of a topic with one partition. */
async function replicasOf(topic: string): Promise<number[]> {
  const partitions: { replicas: number[] }[] = JSON.parse((await cluster.run(`partition list ${topic} --json`)).stdout);
  return partitions.flatMap(({ replicas }) => replicas);
}

test("a healthy cluster says so in one line, and every advertised address answers", async () => {
  expect(await cluster.run("cluster status --exit-code")).toMatchObject(shows(/^Healthy\nCluster \S+, 2 topics, 2 partitions/));
  expect(await cluster.json("cluster status")).toMatchObject({
    healthy: true,
    troubles: [],
    offline: 0,
    underReplicated: 0,
    nodes: [1, 2, 3].map((nodeId) => ({ nodeId, broker: true, voter: true, fenced: false })),
    quorum: { members: [{ voter: true }, { voter: true }, { voter: true }] },
    directories: [{ nodeId: 1 }, { nodeId: 2 }, { nodeId: 3 }],
  });
  const answers = { problem: null, fix: null, address: expect.any(String), what: expect.any(String) };
  expect(await cluster.json("cluster check")).toEqual(Array.from({ length: 9 }, () => answers));
  expect(await cluster.json("cluster check --all-listeners")).toEqual(Array.from({ length: 15 }, () => answers));
});

test("creating a topic with two replicas says that writes need both", async () => {
  expect(await cluster.run("topic create pair -r 2")).toMatchObject({
    code: 0,
    stderr: expect.stringContaining("a majority of two is two"),
  });
  expect(await cluster.run("topic create single -r 2 -c min.insync.replicas=1")).toMatchObject({ code: 0, stderr: "" });
  expect(await cluster.run("topic delete pair single")).toMatchObject({ code: 0 });
});

test("cluster events --kind without a match lists the kinds that have occurred", async () => {
  const stderr = expect.stringMatching(/^No events of that kind; the kinds that have occurred are .*founded, .*registered, /);
  expect(await cluster.run("cluster events --kind nonsense")).toMatchObject({ code: 0, stdout: "", stderr });
});

test("a bootstrap entry that is not a listener for clients is named, with the setting that has the right port", async () => {
  const [grpc = ""] = cluster.nodes.bootstrap;
  const brokers: { endpoints: { listener: string; port: number }[] }[] = JSON.parse((await cluster.run("broker list --json")).stdout);
  const nodeListener = `127.0.0.1:${brokers[0]?.endpoints.find(({ listener }) => listener === "NODE")?.port}`;
  const { http } = cluster.nodes.node(1);
  const checked = await cluster.run("cluster check --json", {
    env: { OTTLA_BOOTSTRAP: `${nodeListener},${http},127.0.0.1:1,${grpc}` },
  });
  const useClientListener = "name the node's listener for clients instead (grpc.listeners, 9093 by default)";
  expect(JSON.parse(checked.stdout).slice(0, 4)).toMatchObject([
    { problem: expect.stringContaining(`(grpc.listeners) is ${grpc}`), fix: useClientListener },
    { problem: expect.stringContaining("does not speak gRPC (perhaps http.listeners, 9094 by default"), fix: useClientListener },
    {
      problem: expect.stringContaining("refuses connections: nothing listens there"),
      fix: expect.stringContaining("start the node there"),
    },
    { problem: null },
  ]);
  expect(checked).toMatchObject({ code: 1, stderr: "ottla: 3 of 10 addresses do not answer as they should\n" });
});

test("with --protocol grpc a listener for Kafka's clients is refused at once, with the port to use", async () => {
  const [kafka = ""] = cluster.nodes.kafkaBootstrap;
  const { code, stderr } = await ottla(["topic", "list", "--bootstrap", kafka, "--protocol", "grpc"]);
  expect(code).toBe(1);
  expect(stderr).toMatch(/^ottla: No broker can be reached: /);
  expect(stderr).toContain("use the port of grpc.listeners, 9093 by default");
});

test("a node that advertises where nobody listens is found, with the setting to change", async () => {
  await using directory = await temporaryDirectory();
  const [grpc, nowhere] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
  const settings = { "grpc.listeners": grpc, "grpc.advertised.listeners": nowhere, "node.listeners": "127.0.0.1:0" };
  await using node = await NodeProcess.start({ dataDir: directory.path, settings });
  expect(node.hasEnded).toBe(false);
  const checked = await ottla(["cluster", "check", "--json", "--bootstrap", grpc]);
  expect(checked).toMatchObject({ code: 1, stderr: "ottla: 1 of 3 addresses do not answer as they should\n" });
  expect(JSON.parse(checked.stdout)).toMatchObject([
    { address: grpc, problem: null },
    {
      address: nowhere,
      problem: expect.stringContaining("refuses"),
      fix: expect.stringContaining("set grpc.advertised.listeners of node 1"),
    },
    { what: "listener PLAINTEXT of broker 1 for Kafka's clients", problem: null },
  ]);
});

test("entries of two clusters are told apart: a client would use whichever answers first", async () => {
  await using directory = await temporaryDirectory();
  const settings = { "grpc.listeners": `127.0.0.1:${await freePort()}`, "node.listeners": "127.0.0.1:0" };
  await using other = await NodeProcess.start({ dataDir: directory.path, settings });
  const [first = ""] = cluster.nodes.bootstrap;
  const [strange = ""] = other.bootstrap;
  const checked = await ottla(["cluster", "check", "--json", "--bootstrap", `${first},${strange}`]);
  expect(checked).toMatchObject({ code: 1, stderr: expect.stringMatching(/^ottla: 1 of \d+ addresses/) });
  expect(JSON.parse(checked.stdout).slice(0, 2)).toMatchObject([
    { address: first, problem: null },
    {
      address: strange,
      problem: expect.stringMatching(`^another cluster than ${first}, which belongs to `),
      fix: expect.stringContaining("of one cluster only"),
    },
  ]);
});

test("a cluster with a broker that refuses records because its disk is full is not healthy", async () => {
  await using directory = await temporaryDirectory();
  const settings = { "grpc.listeners": "127.0.0.1:0", "node.listeners": "127.0.0.1:0", "log.min.free.bytes": String(2 ** 53) };
  await using node = await NodeProcess.start({ dataDir: directory.path, settings });
  const status = await ottla(["cluster", "status", "--exit-code", "--bootstrap", node.bootstrap.join(",")]);
  expect(status).toMatchObject({ code: 1, stderr: "ottla: The cluster is not healthy\n" });
  expect(status.stdout).toMatch(/^Unhealthy: broker 1 is low on disk space \(log\.min\.free\.bytes\)\n/);
});

test("events are followed until SIGINT and show when a killed broker is fenced; the exit code of the status shows it to scripts", async () => {
  const following = cluster.run("cluster events --follow --json --kind founded,fenced", { interruptOn: '"kind":"fenced"' });
  await cluster.nodes.killNode(3);
  const { code, stdout } = await following;
  expect(code).toBe(130);
  const events = stdout
    .trim()
    .split("\n")
    .map((line): unknown => JSON.parse(line));
  expect(events).toMatchObject([{ kind: "founded" }, { kind: "fenced", nodeId: 3, text: expect.stringContaining("3") }]);

  const status = await cluster.run("cluster status --exit-code");
  expect(status).toMatchObject({ code: 1, stderr: "ottla: The cluster is not healthy\n" });
  expect(status.stdout).toMatch(/^Unhealthy: .*under-replicated.*broker 3 is fenced/);
  expect(status.stdout).toMatch(/orders-0 .* under-replicated/);
  expect(await cluster.json("cluster status")).toMatchObject({ healthy: false, fenced: [3], offline: 0 });

  const check = await cluster.run("cluster check");
  expect(check).toMatchObject({
    code: 1,
    stdout: expect.stringMatching(/broker 3, fenced +it is not running, or cut off.* start node 3\n/),
  });
});

test("without a third node, three replicas, its drain and the removal of a voter are refused", async () => {
  const holders = await replicasOf("few");
  const free = [1, 2].find((nodeId) => !holders.includes(nodeId));
  // One of the two replicas may be on the dead broker. Then the partition is moved to the live ones first.
  if (free !== undefined) expect(await cluster.run("partition reassign few 0 --to 1,2 --wait")).toMatchObject({ code: 0 });
  await cluster.refuses({
    "topic alter few -r 3": "2 of 3 registered brokers can accept new replicas; start more brokers or ask for at most 2",
    "broker drain 3": "Cannot drain broker 3: none of its",
    "broker remove 3": "Cannot remove broker 3: it holds 1 replica; drain it first",
    "controller remove 1": "of the remaining voters (2, 3) can be reached",
  });
});

test("while one of three nodes is down, a topic with three replicas can be created and written, and the node catches up when it returns", async () => {
  expect(await cluster.run("topic create late -r 3")).toMatchObject({ code: 0 });
  expect(await cluster.run("produce late", { input: "x\n" })).toMatchObject({ code: 0 });
  expect(await cluster.json("partition list late")).toMatchObject([
    { replicas: expect.objectContaining({ length: 3 }), inSyncReplicas: expect.objectContaining({ length: 2 }) },
  ]);
  await cluster.nodes.startNode(3);
  await expect.poll(() => cluster.json("partition list late")).toMatchObject([{ inSyncReplicas: expect.objectContaining({ length: 3 }) }]);
});

test("without a majority of the controllers a command names that as the reason", async () => {
  for (const nodeId of [2, 3]) await cluster.nodes.killNode(nodeId);
  const stderr = expect.stringContaining("no majority of the controllers runs");
  // If the survivor was the leader, it takes a while until it steps down.
  await expect.poll(() => cluster.run("topic delete nosuch --timeout 3000")).toMatchObject({ code: 1, stderr });
});

test("without a majority of the controllers the status shows which nodes answer and what to do, but no leaders", async () => {
  const { stdout } = await cluster.run("cluster status");
  expect(stdout).toMatch(/^Unhealthy: the controllers have lost their majority\n.*out of date.*Start nodes 2, 3 again/s);
  expect(stdout).toMatch(/^ +1 .* {2}answering/m);
  expect(stdout).not.toMatch(/LEAD|offline/);
  expect(await cluster.json("cluster status")).toMatchObject({
    healthy: false,
    controllerOutage: { cause: "no-majority", answering: [1] },
  });
});

test.each([
  ["cluster events", 1],
  ["controller list", 1],
  ["group list", 1],
  ["partition list", 0],
  ["topic describe orders", 0],
])("without a majority of the controllers %s explains that, and does not wait for its timeout", async (line, code) => {
  const stderr = expect.stringMatching(/^Warning: the controllers have lost their majority.*out of date.*Start nodes 2, 3 again/s);
  const result = await cluster.run(line);
  expect(result).toMatchObject({ code, stderr });
  expect(result.stderr).not.toContain("30000 ms");
});

test.each(["partition list", "topic describe"])("without a majority of the controllers %s shows leaders as unknown", async (line) => {
  const { stdout } = await cluster.run(`${line} orders`);
  expect(stdout).toMatch(/ 0 +unknown /);
  expect(stdout).not.toContain("offline");
});
