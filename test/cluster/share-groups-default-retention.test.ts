import { Ottla, type OutgoingRecord } from "@ottla/client";
import { memoryHost, type MemoryHost, silentLogger } from "@ottla/host";
import { Node } from "@ottla/node";
import { pb } from "@ottla/protocol";
import { afterEach, describe, expect, test } from "vitest";

const DAY_MS = 86_400_000;
const CHECK_MS = 2_000;

let host: MemoryHost;
let node: Node;
let ottla: Ottla;

const run = <T>(promise: Promise<T>): Promise<T> => host.clock.run(promise);

function startNode(settings: Record<string, number | string> = {}): Promise<Node> {
  const config = { "data.dir": "/data", "grpc.listeners": "node:9093", "http.listeners": "", "log.retention.check.interval.ms": CHECK_MS };
  return run(Node.start({ host, config: { ...config, ...settings }, logger: silentLogger }));
}

/** Starts a node with the topic "jobs", in which each job gets a segment of its own. */
async function start(settings: Record<string, number | string> = {}, configs: Record<string, string> = {}): Promise<void> {
  host = memoryHost({ seed: 1, hostName: "node" });
  node = await startNode(settings);
  ottla = new Ottla({ bootstrap: "node:9093", host: memoryHost({ seed: 2, beside: host, hostName: "program" }), logger: false });
  await run(ottla.admin().createTopic({ name: "jobs", partitions: 1, configs: { "segment.bytes": "1024", ...configs } }));
}

afterEach(async () => {
  await run(ottla.close());
  await run(node.close());
});

/** Sends a job that is older than the default retention. */
function sendOld(job: Partial<OutgoingRecord> = {}, topic = "jobs"): Promise<unknown> {
  const record = { value: "x".repeat(1_000), partition: 0, timestamp: host.clock.wallMs() - 8 * DAY_MS, ...job };
  return run(ottla.producer({ compression: "none" }).send(topic, record));
}

/** Starts a worker, whose jobs with the key "stuck" wait an hour for their retry. */
async function work(topics = ["jobs"]): Promise<{ done: number[]; stop(): Promise<unknown> }> {
  const done: number[] = [];
  const consumer = ottla.consumer({ shareGroup: "workers", topics });
  const running = consumer.run({
    retry: { attempts: 2, backoffMs: 3_600_000, maxBackoffMs: 3_600_000 },
    eachRecord({ key, offset }) {
      if (String(key) === "stuck") throw new Error("the partner is down");
      done.push(offset);
    },
  });
  await host.clock.advance(1_000);
  return { done, stop: () => run(Promise.all([consumer.close(), running])) };
}

async function workAndStop(): Promise<number[]> {
  const { done, stop } = await work();
  await stop();
  return done;
}

/** Joins and leaves the group without fetching anything. */
async function subscribe(offsetReset: string): Promise<void> {
  const initialConfigs = [{ name: "share.auto.offset.reset", value: offsetReset }];
  for (const memberEpoch of [0, -1]) {
    const value = { group: "workers", memberId: "member", memberEpoch, rack: "", topics: ["jobs"], initialConfigs };
    await run(ottla.context.cluster.call("shareHeartbeat", { case: "shareHeartbeat", value }, {}));
  }
}

async function startAfterCheck(partition = 0): Promise<number | undefined> {
  await host.clock.advance(2 * CHECK_MS);
  const [start] = await run(ottla.admin().listOffsets([{ topic: "jobs", partition, at: "earliest" }]));
  return start?.offset;
}

async function status(): Promise<object> {
  const { headline, shareGroupHolds, nearLimits } = await run(ottla.admin().describeHealth());
  return { headline, shareGroupHolds, nearLimits };
}

function held(reason: string, headline = "Needs attention"): object {
  return { headline, shareGroupHolds: [{ group: "workers", topic: "jobs", reason }] };
}

test("the default retention keeps the jobs of a group without workers, also after a restart, until they are finished", async () => {
  await start();
  const first = await work();
  await sendOld();
  await host.clock.advance(500);
  await first.stop();
  await sendOld();
  await sendOld();
  expect(await startAfterCheck()).toBe(1);
  await run(node.close());
  node = await startNode();
  expect(await startAfterCheck()).toBe(1);
  expect(await status()).toEqual(held("no-workers"));
  expect(await workAndStop()).toEqual([1, 2]);
  expect(await startAfterCheck()).toBe(3);
  expect(await status()).toEqual({ headline: "Healthy" });
});

test("the default retention deletes the jobs of a group once the group is deleted", async () => {
  await start();
  await workAndStop();
  await sendOld();
  expect(await startAfterCheck()).toBe(0);
  expect(node.samples().find(({ name }) => name === "ottla_limit_used")?.values).toContainEqual({
    labels: { name: "held_retention", harmless: "false" },
    value: 1,
  });
  await run(ottla.admin().deleteGroups(["workers"]));
  expect(await startAfterCheck()).toBe(1);
  expect(await status()).toEqual({ headline: "Healthy" });
});

test.each([
  ["earliest", 0],
  ["latest", 1],
])("with a group that has never fetched and starts at the %s offset, the log starts at %i", async (offsetReset, expected) => {
  await start();
  await subscribe(offsetReset);
  await sendOld();
  expect(await startAfterCheck()).toBe(expected);
});

test("the default retention keeps the jobs of a partition that was added after the group had subscribed", async () => {
  await start();
  await subscribe("latest");
  await run(ottla.admin().createPartitions("jobs", 2));
  await sendOld({ partition: 1 });
  expect(await startAfterCheck(1)).toBe(0);
});

test.each(["topic", "cluster", "broker", "node"] as const)("seven days that are set on the %s delete unfinished jobs", async (source) => {
  await start(source === "node" ? { "log.retention.hours": 168 } : {});
  const resource = source === "topic" ? { topic: "jobs" } : { broker: source === "broker" ? 1 : ("default" as const) };
  const set = { [source === "topic" ? "retention.ms" : "log.retention.ms"]: String(7 * DAY_MS) };
  if (source !== "node") await run(ottla.admin().alterConfigs([{ resource, set }]));
  await workAndStop();
  await sendOld();
  expect(await startAfterCheck()).toBe(1);
  await expect(sendOld({ deliverAt: host.clock.wallMs() + DAY_MS })).rejects.toMatchObject({ error: "INVALID_TIMESTAMP" });
});

test("retention.bytes deletes unfinished jobs, and the default time keeps those that fit", async () => {
  await start({}, { "retention.bytes": "2000" });
  await workAndStop();
  for (let count = 0; count < 4; count++) await sendOld();
  expect(await startAfterCheck()).toBe(2);
});

test("a job that is delayed by a month is kept, and its group needs no attention, even without workers", async () => {
  await start();
  const { stop } = await work();
  await sendOld({ deliverAt: host.clock.wallMs() + 30 * DAY_MS });
  await sendOld();
  expect(await startAfterCheck()).toBe(0);
  await stop();
  expect(await startAfterCheck()).toBe(0);
  expect(await status()).toEqual(held("delayed-jobs", "Healthy"));
});

describe("in a topic without a share group", () => {
  const DUE = "delayed.jobs.until.ms";
  const JOBS = { topic: "jobs" };
  const nextMidnight = (ms: number): number => Math.ceil(ms / DAY_MS) * DAY_MS;
  const inDays = (days: number): number => host.clock.wallMs() + days * DAY_MS;
  const noGroup = (reason: string, headline: string, dueMs: number): object => ({
    headline,
    shareGroupHolds: [{ group: "", topic: "jobs", reason, dueMs: nextMidnight(dueMs) }],
  });
  const store = (dueMs: number | null): Promise<void> =>
    run(ottla.admin().alterConfigs([{ resource: JOBS, set: { [DUE]: dueMs === null ? null : String(dueMs) } }]));

  async function stored(): Promise<{ value: string | null; source: string } | undefined> {
    const [described] = await run(ottla.admin().describeConfigs([JOBS]));
    return described?.configs.find(({ name }) => name === DUE);
  }

  test.each(["none", "gzip"] as const)(
    "a delayed job outlasts the default retention and a restart, and the first worker gets it (compression %s)",
    async (compression) => {
      await start();
      const job = { value: "x".repeat(1_000), timestamp: inDays(-8), deliverAt: host.clock.wallMs() + 60_000 };
      await run(ottla.producer({ compression }).send("jobs", job));
      expect(await startAfterCheck()).toBe(0);
      await run(node.close());
      node = await startNode();
      expect(await startAfterCheck()).toBe(0);
      expect(await status()).toEqual(noGroup("delayed-jobs", "Healthy", job.deliverAt));
      await host.clock.advance(60_000);
      expect(await workAndStop()).toEqual([0]);
      expect(await startAfterCheck()).toBe(1);
      expect(await status()).toEqual({ headline: "Healthy" });
    },
  );

  test("only a job that is due beyond the retention stores a time, and concurrent jobs leave the latest", async () => {
    await start();
    await run(ottla.admin().createPartitions("jobs", 2));
    await sendOld({ timestamp: inDays(0), deliverAt: inDays(6) });
    expect(await stored()).toMatchObject({ value: "-1" });
    const [later, sooner] = [inDays(30), inDays(14)];
    const jobs = [later, sooner].map((deliverAt, partition) => ({ value: "x", partition, deliverAt }));
    await run(ottla.producer().sendAll("jobs", jobs));
    expect(await stored()).toMatchObject({ value: String(nextMidnight(later)) });
  });

  test("tools that manage a topic's configs see delayed.jobs.until.ms as a default, and do not remove it", async () => {
    await start();
    const deliverAt = inDays(14);
    await sendOld({ deliverAt });
    const value = { validateOnly: false, resources: [{ type: pb.ResourceType.RESOURCE_TOPIC, name: "jobs", changes: [], replace: true }] };
    await run(ottla.context.cluster.call("alterConfigs", { case: "alterConfigs", value }, {}));
    expect(await stored()).toMatchObject({ value: String(nextMidnight(deliverAt)), source: "default" });
  });

  test("overdue jobs need attention, and expire once they have been due for the default retention time", async () => {
    await start();
    await store(inDays(-7) + 20_000);
    await sendOld();
    expect(await startAfterCheck()).toBe(0);
    expect(await status()).toMatchObject({ headline: "Needs attention", shareGroupHolds: [{ reason: "no-group" }] });
    await host.clock.advance(20_000);
    expect(await startAfterCheck()).toBe(1);
    expect(await status()).toEqual({ headline: "Healthy" });
  });

  test.each([
    ["is due in decades", 8, 20_000],
    ["has waited for a worker for more than a month", 40, 14],
  ])("a job that %s needs attention, and deleting the stored time ends the hold", async (_, ageDays, dueInDays) => {
    await start();
    const deliverAt = inDays(dueInDays);
    await sendOld({ timestamp: inDays(-ageDays), deliverAt });
    expect(await startAfterCheck()).toBe(0);
    expect(await status()).toEqual(noGroup("no-group", "Needs attention", deliverAt));
    await store(null);
    expect(await startAfterCheck()).toBe(1);
    expect(await status()).toEqual({ headline: "Healthy" });
  });

  test("a delayed job is kept if it is only in the object store", async () => {
    await start({ "remote.storage.url": "memory://store" }, { "remote.storage.enable": "true", "local.retention.bytes": "0" });
    const deliverAt = inDays(14);
    await sendOld({ deliverAt });
    await sendOld();
    await host.clock.advance(120_000);
    await run(node.close());
    node = await startNode({ "remote.storage.url": "memory://store" });
    await host.clock.advance(30_000);
    expect(await startAfterCheck()).toBe(0);
    expect(await status()).toEqual(noGroup("delayed-jobs", "Healthy", deliverAt));
  });
});

test("an empty cleanup.policy keeps all records until somebody deletes them", async () => {
  await start({}, { "cleanup.policy": "", "retention.ms": "1000", "retention.bytes": "1" });
  await sendOld();
  await sendOld();
  expect(await startAfterCheck()).toBe(0);
  await run(ottla.admin().deleteRecords([{ topic: "jobs", partition: 0, before: 1 }]));
  expect(await startAfterCheck()).toBe(1);
});

test("the status tells a group whose workers are behind from one whose workers have moved to another topic", async () => {
  await start();
  const first = await work();
  await sendOld({ key: "stuck" });
  expect(await startAfterCheck()).toBe(0);
  expect(await status()).toEqual(held("behind"));
  await first.stop();
  await run(ottla.admin().createTopic({ name: "others" }));
  const second = await work(["others"]);
  expect(await startAfterCheck()).toBe(0);
  expect(await status()).toEqual(held("other-topics"));
  await second.stop();
  await run(ottla.admin().resetShareGroup("workers", [{ topic: "jobs", partition: 0, offset: -1 }]));
  expect(await startAfterCheck()).toBe(1);
});
