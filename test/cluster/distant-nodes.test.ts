import type { Admin } from "@ottla/client";
import { fetchClusterView, summarizeCluster } from "@ottla/client/internal";
import { type LinkProfile, linkProfiles } from "@ottla/host";
import { expect, test } from "vitest";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";

const VOTERS = [1, 2, 3];
const profiles = Object.entries(linkProfiles);
const joining = { "controller.quorum.bootstrap.servers": "node-1:9095,node-2:9095,node-3:9095" };

/** Puts a link of its own between each of `some` and each of `others`. Clients stay near every node. */
function link(nodes: SimulatedNodes, { roundTripMs, bytesPerSecond }: LinkProfile, some: readonly number[], others = some): void {
  const fault = { delayMs: roundTripMs / 2, bytesPerSecond };
  for (const one of some)
    for (const other of others.filter((nodeId) => nodeId !== one)) {
      nodes.host(one).network.setFault(fault, `node-${other}`);
      nodes.host(other).network.setFault(fault, `node-${one}`);
    }
}

async function disturbances(admin: Admin, kinds = ["fenced", "isr", "controller"]): Promise<string[]> {
  const events = await admin.describeEvents();
  // The first election is no disturbance.
  const first = events.find(({ kind }) => kind === "controller");
  return events.filter((event) => event !== first && kinds.includes(event.kind)).map(({ text }) => text);
}

test.each(profiles)("three nodes on %s links keep their ISRs and their controller while producers offer too much", async (_, profile) => {
  await using nodes = new SimulatedNodes();
  link(nodes, profile, VOTERS);
  await nodes.start(VOTERS);
  const admin = nodes.client().admin();
  await nodes.clock.run(admin.createTopic({ name: "orders", partitions: 3, replicationFactor: 3 }));
  // Enough for 20 s on each link, except on the region link, where that would be 600 MB.
  const count = Math.min(600, (3 * 20 * profile.bytesPerSecond) / 100_000);
  const value = new Uint8Array(100_000);
  const producers = [1, 2, 3, 4].map(() => nodes.client().producer());
  await nodes.clock.run(
    Promise.all(
      producers.flatMap((producer) => Array.from({ length: count / 4 }, (__, at) => producer.send("orders", { value, partition: at % 3 }))),
    ),
  );
  const ends = await nodes.clock.run(admin.listOffsets([0, 1, 2].map((partition) => ({ topic: "orders", partition, at: "latest" }))));
  expect(ends.map(({ offset }) => offset)).toEqual([count / 3, count / 3, count / 3]);
  expect(await nodes.clock.run(disturbances(admin))).toEqual([]);
});

test.each(profiles)("on %s links, a power failure of the active controller fences no other broker", async (_, profile) => {
  await using nodes = new SimulatedNodes();
  link(nodes, profile, [...VOTERS, 4]);
  await nodes.start(VOTERS);
  await nodes.start([4], [], joining);
  const admin = nodes.client("node-4:9093").admin();
  const { leaderId } = await nodes.clock.run(admin.describeQuorum());
  nodes.crash(leaderId);
  await nodes.clock.advance(20_000);
  expect(await nodes.clock.run(disturbances(admin, ["fenced"]))).toEqual([expect.stringContaining(`Broker ${leaderId} is fenced`)]);
});

test("a broker stays live while a large command and a large reply cross its edge link", async () => {
  await using nodes = new SimulatedNodes();
  link(nodes, linkProfiles.edge, [4], VOTERS);
  // A balance would change the ISRs too.
  await nodes.start(VOTERS, VOTERS, { "auto.balance.enable": false });
  const near = nodes.client().admin();
  await nodes.clock.run(near.createTopic({ name: "orders", partitions: 200, replicationFactor: 1 }));
  await nodes.start([4], [], joining);
  const host = nodes.machine("far-program");
  for (const nodeId of VOTERS) host.network.setFault({ refused: true }, `node-${nodeId}`);
  const far = nodes.client("node-4:9093", { host }).admin();
  const offsets = Array.from({ length: 200 }, (_, partition) => ({ topic: "orders", partition, offset: 1, metadata: "m".repeat(4_000) }));
  await nodes.clock.run(far.commitGroupOffsets("shop", offsets));
  expect(await nodes.clock.run(far.fetchGroupOffsets("shop"))).toHaveLength(200);
  expect(await nodes.clock.run(disturbances(near))).toEqual([]);
});

test("a broker on an edge link writes a large dead letter once", async () => {
  await using nodes = new SimulatedNodes();
  await nodes.start([1]);
  await nodes.start([2], [], joining);
  const ottla = nodes.client();
  const admin = ottla.admin();
  const topics = [
    { name: "jobs", assignments: [[1]] },
    { name: "dlq.jobs", assignments: [[1, 2]], configs: { "errors.deadletterqueue.group.enable": "true" } },
  ];
  await nodes.clock.run(admin.createTopics(topics));
  await nodes.clock.run(ottla.producer().send("jobs", { value: new Uint8Array(990_000) }));
  link(nodes, linkProfiles.edge, [1, 2]);
  const settings = { "errors.deadletterqueue.topic.name": "dlq.jobs", "errors.deadletterqueue.copy.record.enable": "true" };
  await nodes.clock.run(admin.alterGroupConfigs("workers", settings));
  const worker = ottla.consumer({ shareGroup: "workers", topics: ["jobs"], offsetReset: "earliest" });
  const working = worker.run({ retry: { attempts: 1 }, eachRecord: () => Promise.reject(new Error("No address")) });
  await nodes.clock.advance(120_000);
  await nodes.clock.run(Promise.all([worker.close(), working]));
  const ends = await nodes.clock.run(admin.listOffsets([{ topic: "dlq.jobs", partition: 0, at: "latest" }]));
  expect(ends).toMatchObject([{ offset: 1 }]);
});

test("a new broker on an edge link receives a large metadata image", async () => {
  await using nodes = new SimulatedNodes();
  link(nodes, linkProfiles.edge, [4], VOTERS);
  await nodes.start(VOTERS);
  const admin = nodes.client().admin();
  // About 600 kB, which take 6 s.
  const acls = Array.from({ length: 3_000 }, (_, at) => ({
    principal: "User:shop",
    resourceType: "topic" as const,
    resource: String(at).padEnd(180, "x"),
    operation: "read" as const,
  }));
  for (let at = 0; at < acls.length; at += 500) await nodes.clock.run(admin.createAcls(acls.slice(at, at + 500)));
  let isReady = false;
  void nodes.starting([4], [], joining).then(() => (isReady = true));
  await nodes.clock.runUntil(() => isReady, 20_000);
});

test("while a returning controller catches up, its broker stays live and the status names the controller", async () => {
  await using nodes = new SimulatedNodes();
  await nodes.start(VOTERS);
  const { leaderId } = await nodes.clock.run(nodes.client().admin().describeQuorum());
  const returning = 1 + (leaderId % 3);
  const admin = nodes.client(`node-${leaderId}:9093`).admin();
  await nodes.clock.run(admin.createTopic({ name: "orders", partitions: 25, replicationFactor: 1 }));
  await nodes.stop(returning);
  const offsets = Array.from({ length: 25 }, (_, partition) => ({ topic: "orders", partition, metadata: "m".repeat(4_000) }));
  for (let offset = 0; offset < 30; offset++)
    await nodes.clock.run(
      admin.commitGroupOffsets(
        "shop",
        offsets.map((each) => ({ ...each, offset })),
      ),
    );
  link(nodes, linkProfiles.edge, [returning], VOTERS);
  await nodes.start([returning], VOTERS);
  const troubles = async (): Promise<readonly string[]> =>
    summarizeCluster(await nodes.clock.run(fetchClusterView(admin, {})), nodes.clock.wallMs()).troubles;
  await nodes.clock.advance(5_000);
  expect(await troubles()).toEqual([`controller ${returning} is far behind the leader (see controller list)`]);
  await nodes.clock.advance(40_000);
  expect(await troubles()).toEqual([]);
  expect(await nodes.clock.run(disturbances(admin, ["fenced"]))).toEqual([]);
});
