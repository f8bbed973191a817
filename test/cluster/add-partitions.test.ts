import { Ottla } from "@ottla/client";
import { memoryHost, type MemoryHost, silentLogger } from "@ottla/host";
import { Node } from "@ottla/node";
import { afterEach, beforeEach, expect, test } from "vitest";

let host: MemoryHost;
let node: Node;
let ottla: Ottla;

const run = <T>(promise: Promise<T>): Promise<T> => host.clock.run(promise);
const connect = (bootstrap: string): Ottla =>
  new Ottla({ bootstrap, host: memoryHost({ seed: 2, beside: host, hostName: `program-${bootstrap.slice(-4)}` }), logger: false });

beforeEach(async () => {
  host = memoryHost({ seed: 1, hostName: "node" });
  const config = { "data.dir": "/data", listeners: "PLAINTEXT://node:9092", "grpc.listeners": "node:9093", "http.listeners": "" };
  node = await run(Node.start({ host, config, logger: silentLogger }));
  ottla = connect("node:9093");
  await run(ottla.admin().createTopic({ name: "jobs", partitions: 2 }));
});

afterEach(async () => {
  await run(ottla.close());
  await run(node.close());
});

/** Runs a worker for a moment. Its jobs with the value "fails" then wait for a retry. */
async function work(order: { order?: "key" } = { order: "key" }): Promise<void> {
  const consumer = ottla.consumer({ shareGroup: "senders", topics: ["jobs"] });
  const running = consumer.run({
    ...order,
    retry: { attempts: 2, backoffMs: 60_000 },
    eachRecord({ value }) {
      if (String(value) === "fails") throw new Error("the partner is down");
    },
  });
  await host.clock.advance(1_000);
  await run(Promise.all([consumer.close(), running]));
}

const send = (value: string): Promise<unknown> => run(ottla.producer().send("jobs", { key: "ann", value, partition: 1 }));

async function expectRejected(adding: Promise<void>): Promise<void> {
  await expect(run(adding)).rejects.toThrow(/share group "senders".*--force/);
  const [topic] = await run(ottla.admin().describeTopics(["jobs"]));
  expect(topic?.partitions).toHaveLength(2);
}

async function expectAdded(adding: Promise<void>): Promise<void> {
  await run(adding);
  const [topic] = await run(ottla.admin().describeTopics(["jobs"]));
  expect(topic?.partitions).toHaveLength(3);
}

test("adding partitions is rejected while an ordered job waits for its retry, unless it is forced", async () => {
  await send("fails");
  await work();
  await expectRejected(ottla.admin().createPartitions("jobs", 3, { validateOnly: true }));
  await expectRejected(ottla.admin().createPartitions("jobs", 3));
  await expectAdded(ottla.admin().createPartitions("jobs", 3, { force: true }));
});

test("adding partitions is rejected over both protocols until the group has fetched and finished its jobs", async () => {
  await work();
  await send("succeeds");
  await expectRejected(ottla.admin().createPartitions("jobs", 3));
  const overKafka = connect("node:9092");
  await expectRejected(overKafka.admin().createPartitions("jobs", 3));
  await run(overKafka.close());
  await work();
  await expectAdded(ottla.admin().createPartitions("jobs", 3));
});

test("an aborted transaction does not keep partitions from being added", async () => {
  await work();
  const aborted = ottla.producer({ transactionalId: "p" }).transaction(async (tx) => {
    await tx.send("jobs", { key: "ann", value: "aborted" });
    throw new Error("changed my mind");
  });
  await expect(run(aborted)).rejects.toThrow("changed my mind");
  await host.clock.advance(1_000);
  await expectAdded(ottla.admin().createPartitions("jobs", 3));
});

test("unfinished jobs of a group without an order do not keep partitions from being added", async () => {
  await send("fails");
  await work({});
  await expectAdded(ottla.admin().createPartitions("jobs", 3));
});

test("adding partitions to a compacted topic is rejected once it has a record, unless it is forced", async () => {
  const admin = ottla.admin();
  await run(admin.createTopic({ name: "plans", partitions: 1, configs: { "cleanup.policy": "compact" } }));
  await run(admin.createPartitions("plans", 2));
  await run(ottla.producer().send("plans", { key: "ann", value: "free", partition: 1 }));
  const overKafka = connect("node:9092");
  for (const client of [ottla, overKafka])
    await expect(run(client.admin().createPartitions("plans", 3))).rejects.toThrow(/is compacted and has records.*--force/);
  await run(overKafka.close());
  await run(admin.createPartitions("plans", 3, { force: true }));
  expect((await run(admin.describeTopics(["plans"])))[0]?.partitions).toHaveLength(3);
});

test.each([
  [{ "cleanup.policy": "compact,delete" }, true],
  [{ "cleanup.policy": "compact,delete", "retention.ms": "3600000" }, true],
  [{ "cleanup.policy": "compact,delete", "retention.ms": "-1" }, false],
  [{ "cleanup.policy": "compact,delete", "retention.ms": "3153600000000" }, false],
  [{ "cleanup.policy": "compact", "retention.ms": "3600000" }, false],
])("whether Kafka's tools can add partitions to a topic with %o depends on whether its stale values expire", async (configs, expire) => {
  await run(ottla.admin().createTopic({ name: "sessions", partitions: 1, configs }));
  await run(ottla.producer().send("sessions", { key: "ann", value: "open" }));
  const overKafka = connect("node:9092");
  const adding = run(overKafka.admin().createPartitions("sessions", 3));
  if (expire) await adding;
  else await expect(adding).rejects.toThrow("ottla topic alter sessions --partitions 3 --force");
  await run(overKafka.close());
});
