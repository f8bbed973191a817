import { type LinkProfile, linkProfiles, type Logger, silentLogger } from "@ottla/host";
import { describe, expect, test } from "vitest";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";

const NODES = [1, 2, 3];
const FAR = { roundTripMs: 1_500, bytesPerSecond: 100_000 };
const LINKS = Object.entries({ ...linkProfiles, far: FAR });
const HOUR_MS = 3_600_000;

/** Three nodes close to each other, and clients at the other end of a link. */
class DistantCluster extends SimulatedNodes {
  /** The warnings and errors of the distant clients. */
  readonly logged: string[] = [];

  static async start(): Promise<DistantCluster> {
    const nodes = new DistantCluster();
    await nodes.start(NODES);
    return nodes;
  }

  distantClient({ roundTripMs, bytesPerSecond }: LinkProfile, port: number) {
    const host = this.machine("distant");
    const fault = { delayMs: roundTripMs / 2, bytesPerSecond };
    host.network.setFault(fault);
    for (const nodeId of NODES) this.host(nodeId).network.setFault(fault, "distant");
    const log = (fields: object, text: string): void => void this.logged.push(`${text} ${JSON.stringify(fields)}`);
    const logger: Logger = { ...silentLogger, warn: log, error: log, child: () => logger };
    return this.client(`node-1:${port}`, { host, logger });
  }

  run<T>(promise: Promise<T>): Promise<T> {
    return this.clock.run(promise, HOUR_MS);
  }
}

describe.each([
  ["gRPC", 9093],
  ["Kafka's protocol", 9092],
])("over %s", { tags: ["slow"] }, (_, port) => {
  test("an admin call that begins during another one takes only its round trips", async () => {
    await using nodes = await DistantCluster.start();
    const admin = nodes.distantClient({ roundTripMs: 10, bytesPerSecond: 10_000_000 }, port).admin();
    await nodes.run(admin.createTopics([{ name: "orders", partitions: 1 }]));
    const listEnd = () => admin.listOffsets([{ topic: "orders", partition: 0, at: "latest" }]);
    await nodes.run(listEnd());
    const first = listEnd();
    await nodes.clock.advance(5);
    const beganMs = nodes.clock.monotonicMs();
    await nodes.run(Promise.all([first, listEnd()]));
    expect(nodes.clock.monotonicMs() - beganMs).toBeLessThan(60);
  });

  test.each(LINKS)("a transaction, a group and its lag work without a warning on the %s link", async (_name, link) => {
    await using nodes = await DistantCluster.start();
    const ottla = nodes.distantClient(link, port);
    const admin = ottla.admin();
    await nodes.run(admin.createTopics([{ name: "orders", partitions: 3 }]));
    const producer = ottla.producer({ transactionalId: "checkout" });
    const records = [0, 1, 2].map((partition) => ({ partition, value: "paid" }));
    await nodes.run(producer.transaction((transaction) => transaction.sendAll("orders", records)));

    const consumer = ottla.consumer({ group: "billing", topics: ["orders"], offsetReset: "earliest" });
    let count = 0;
    const running = consumer.run({ eachRecord: () => void count++ });
    await nodes.clock.runUntil(() => count === 3, 120_000);
    await nodes.clock.advance(30_000);
    await nodes.run(Promise.all([consumer.close(), running]));

    const lags = await nodes.run(admin.groupLag(["billing"]));
    expect(lags.map(({ lag }) => lag)).toEqual([0, 0, 0]);
    expect(nodes.logged).toEqual([]);
  });

  test("a group keeps its member while records fill the edge link in both directions", async () => {
    await using nodes = await DistantCluster.start();
    const ottla = nodes.distantClient(linkProfiles.edge, port);
    const admin = ottla.admin();
    await nodes.run(admin.createTopics([{ name: "orders", partitions: 3 }]));
    const consumer = ottla.consumer({ group: "billing", topics: ["orders"], offsetReset: "earliest" });
    let count = 0;
    const running = consumer.run({ eachRecord: () => void count++ });
    const records = Array.from({ length: 12 }, () => ({ value: new Uint8Array(500_000) }));
    await nodes.run(ottla.producer({ compression: "none" }).sendAll("orders", records));
    await nodes.clock.runUntil(() => count >= records.length, 120_000);
    await nodes.run(Promise.all([consumer.close(), running]));
    expect(count).toBe(records.length);
    expect(ottla.context.cluster.connectionFailureCount).toBe(0);
    expect(nodes.logged).toEqual([]);
  });

  test("a new client reaches every broker at a round trip of 1.5 s, although it waits only 3 s for a silent one", async () => {
    await using nodes = await DistantCluster.start();
    const admin = nodes.distantClient(FAR, port).admin();
    expect(await nodes.run(admin.describeLogDirs({ nodes: NODES, silenceMs: 3_000 }))).toHaveLength(3);
    expect(nodes.logged).toEqual([]);
  });

  test("metadata that takes seconds to arrive is requested once", async () => {
    await using nodes = await DistantCluster.start();
    const topics = Array.from({ length: 200 }, (_unused, at) => ({ name: `${at}-`.padEnd(240, "x"), partitions: 1, replicationFactor: 1 }));
    await nodes.run(nodes.client().admin().createTopics(topics));
    // The metadata response has about 60 kB, which take 6 s on this link. The call's timeout is 15 s.
    const admin = nodes.distantClient({ ...linkProfiles.edge, bytesPerSecond: 10_000 }, port).admin();
    expect(await nodes.run(admin.describeTopics(undefined, { timeoutMs: 15_000 }))).toHaveLength(200);
    expect(nodes.logged).toEqual([]);
  });
});

test("a worker on the edge link gets each of many large jobs once", { tags: ["slow"] }, async () => {
  await using nodes = await DistantCluster.start();
  const near = nodes.client();
  await nodes.run(near.admin().createTopics([{ name: "jobs", partitions: 1 }]));
  const producer = near.producer({ compression: "none" });
  for (let job = 0; job < 80; job++) await nodes.run(producer.send("jobs", { value: new Uint8Array(50_000) }));
  const worker = nodes
    .distantClient(linkProfiles.edge, 9093)
    .consumer({ shareGroup: "workers", topics: ["jobs"], offsetReset: "earliest" });
  const attempts: number[] = [];
  const running = worker.run({ eachRecord: (_job, { attempt }) => void attempts.push(attempt), concurrency: 100 });
  await nodes.clock.runUntil(() => attempts.length === 80, 90_000);
  await nodes.run(Promise.all([worker.close(), running]));
  expect(new Set(attempts)).toEqual(new Set([1]));
  expect(nodes.logged).toEqual([]);
});

test("a worker's fetches grow although its jobs are small when compressed", { tags: ["slow"] }, async () => {
  await using nodes = await DistantCluster.start();
  const near = nodes.client();
  await nodes.run(near.admin().createTopics([{ name: "jobs", partitions: 1 }]));
  const producer = near.producer({ compression: "gzip" });
  for (let job = 0; job < 300; job++) await nodes.run(producer.send("jobs", { value: new Uint8Array(20_000) }));
  const worker = nodes.distantClient(linkProfiles.vpn, 9093).consumer({ shareGroup: "workers", topics: ["jobs"], offsetReset: "earliest" });
  let count = 0;
  const running = worker.run({ eachRecord: () => void count++, concurrency: 100 });
  // At three jobs for each round trip, this would take 30 s.
  await nodes.clock.runUntil(() => count === 300, 15_000);
  await nodes.run(Promise.all([worker.close(), running]));
  expect(count).toBe(300);
});
