// Disks and networks take no simulated time here, so any time that passes on the way of a record is a timer.
import { string, topic } from "@ottla/client";
import { silentLogger } from "@ottla/host";
import { run as runStreams, stream } from "@ottla/streams";
import { afterEach, beforeEach, expect, test } from "vitest";
import { grpcCases } from "./protocol.test.kit.ts";
import { BOOTSTRAP, cluster as startCluster } from "./three-nodes.test.kit.ts";

const PARTITIONS = 6;
/** The pauses before the measured steps: none, and some that fall anywhere between the nodes' periodic timers. */
const PAUSES_MS = [0, 0, 0, 7, 57, 411, 1_009];

let cluster: Awaited<ReturnType<typeof startCluster>>;
let onArrival: () => void;

beforeEach(async () => {
  cluster = await startCluster();
  for (const name of ["in", "out"]) await cluster.clock.run(cluster.ottla.admin().createTopic({ name, partitions: PARTITIONS }));
});

afterEach(() => cluster[Symbol.asyncDispose]());

/** Repeats a step after each pause, once a first step for each partition has opened the connections.
 * @returns the times that the steps took */
async function durationsMs(step: (count: number) => Promise<unknown>): Promise<number[]> {
  const { clock } = cluster;
  let count = 0;
  while (count < PARTITIONS) await clock.run(step(count++));
  const durations: number[] = [];
  for (const pauseMs of PAUSES_MS) {
    await clock.advance(pauseMs);
    const startedMs = clock.monotonicMs();
    await clock.run(step(count++));
    durations.push(clock.monotonicMs() - startedMs);
  }
  return durations;
}

/** Checks that records sent to `in` reach `onArrival` in no time. */
async function expectImmediateArrivals(place = (count: number): object => ({ partition: count % PARTITIONS })): Promise<void> {
  const producer = cluster.ottla.producer();
  const step = (count: number): Promise<unknown> =>
    Promise.all([new Promise<void>((resolve) => (onArrival = resolve)), producer.send("in", { key: "k", value: "v", ...place(count) })]);
  expect(await durationsMs(step)).toEqual(PAUSES_MS.map(() => 0));
}

/** Runs a consumer until the end of the scope. */
function running(consumer: { close(): Promise<void> }, done: Promise<void>): AsyncDisposable {
  return { [Symbol.asyncDispose]: async () => void (await cluster.clock.run(Promise.all([consumer.close(), done]))) };
}

function readOutput(): AsyncDisposable {
  const consumer = cluster.ottla.consumer({ assign: ["out"], offsetReset: "earliest" });
  return running(consumer, consumer.run({ eachRecord: () => onArrival() }));
}

test("a member of a group gets a record and commits it", async () => {
  const consumer = cluster.ottla.consumer({ group: "g", topics: ["in"], offsetReset: "earliest" });
  await using _ = running(consumer, consumer.run({ eachRecord: () => consumer.commit().then(() => onArrival()) }));
  await expectImmediateArrivals();
});

test("runExactlyOnce commits the result of a record", async () => {
  const consumer = cluster.ottla.consumer({ group: "g", topics: ["in"], offsetReset: "earliest" });
  await using _ = running(consumer, consumer.runExactlyOnce({ eachRecord: (_, tx) => tx.send("out", { value: "v" }) }));
  await using __ = readOutput();
  await expectImmediateArrivals();
});

const orders = [
  ["any order", {}, undefined],
  ["the order of its key", { order: "key" }, () => ({})],
] as const;

test.each(grpcCases<(typeof orders)[number]>(...orders))("a worker gets a job in %s", async (_, options, place) => {
  const consumer = cluster.ottla.consumer({ shareGroup: "workers", topics: ["in"] });
  await using __ = running(consumer, consumer.run({ ...options, eachRecord: () => onArrival() }));
  await cluster.clock.advance(1_000);
  await expectImmediateArrivals(place);
});

test("a stream application repartitions and counts a record", async () => {
  const counts = stream(topic("in", string()))
    .groupBy((value) => value)
    .count({ name: "counts" })
    .to("out");
  const { clock, program: host } = cluster;
  const app = await clock.run(
    runStreams(counts, { bootstrap: BOOTSTRAP, id: "app", stateDirectory: "/state", host, logger: silentLogger }),
  );
  await using __ = readOutput();
  try {
    await expectImmediateArrivals();
  } finally {
    await clock.run(app.close());
  }
});

test("records are deleted at all replicas", async () => {
  const [producer, admin] = [cluster.ottla.producer(), cluster.ottla.admin()];
  const step = async (): Promise<void> => {
    await producer.send("in", { partition: 0, value: "v" });
    await admin.deleteRecords([{ topic: "in", partition: 0, before: "end" }]);
  };
  expect(await durationsMs(step)).toEqual(PAUSES_MS.map(() => 0));
});
