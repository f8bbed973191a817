import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Ottla, string } from "@ottla/client";
import { run, stream } from "@ottla/streams";
import { useCluster } from "@ottla/test";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";

const cluster = useCluster({
  topics: ["words", "counts", { name: "users", configs: { "cleanup.policy": "compact" } }, { name: "audit", partitions: 2 }],
});
let ottla: Ottla;
beforeAll(() => void (ottla = new Ottla({ bootstrap: cluster.bootstrap, logger: false })));
afterAll(() => ottla.close());

async function ownConfigs(resource: { topic: string } | { broker: "default" }): Promise<object> {
  const [described] = await ottla.admin().describeConfigs([resource]);
  const own = described?.configs.filter(({ source }) => source === "topic" || source === "broker") ?? [];
  return Object.fromEntries(own.map(({ name, value }) => [name, value]));
}

test("a compacted topic is emptied, and stays compacted", async () => {
  await cluster.send("users", { key: "ann", value: "Berlin" });
  await cluster.reset();
  expect(await cluster.received("users")).toEqual([]);
  expect(await ownConfigs({ topic: "users" })).toEqual({ "cleanup.policy": "compact" });
});

test("the receipt of an outbox stays", async () => {
  await cluster.createTopic("ottla-outbox-shop");
  await cluster.send("ottla-outbox-shop", { key: "sent", value: "receipt" });
  await cluster.reset();
  expect(await cluster.received("ottla-outbox-shop")).toHaveLength(1);
});

test("a stream application starts without the state of the previous test", async () => {
  const stateDirectory = await mkdtemp(join(tmpdir(), "ottla-reset-"));
  onTestFinished(() => rm(stateDirectory, { recursive: true }));
  const words = stream("words", string());
  // The last one has the same id and other steps.
  for (const counts of [words.group().count(), words.group().count(), words.groupBy((word) => word).count()]) {
    await cluster.reset();
    await using _app = await run(counts.to("counts"), { bootstrap: cluster.bootstrap, id: "counter", stateDirectory, logger: false });
    await cluster.send("words", { key: "tea", value: "tea" });
    expect(await cluster.received("counts", 1)).toMatchObject([{ key: "tea", value: "1" }]);
  }
});

test("a stream application that goes on running keeps its state", async () => {
  const stateDirectory = await mkdtemp(join(tmpdir(), "ottla-reset-"));
  onTestFinished(() => rm(stateDirectory, { recursive: true }));
  const counts = stream("words", string()).group().count().to("counts");
  await using _app = await run(counts, { bootstrap: cluster.bootstrap, id: "counter", stateDirectory, logger: false });
  for (const value of ["1", "2"]) {
    await cluster.send("words", { key: "tea", value: "tea" });
    expect(await cluster.received("counts", 1)).toMatchObject([{ value }]);
    await cluster.reset();
  }
});

test("an open transaction does not hide the records of the next test", async () => {
  let received: unknown;
  const abandoned = ottla.producer({ transactionalId: "shop" }).transaction(async (tx) => {
    await tx.send("words", { value: "left open" });
    await cluster.reset();
    await cluster.send("words", { value: "tea" });
    received = await cluster.received("words");
  });
  await expect(abandoned).rejects.toThrow();
  expect(received).toMatchObject([{ value: "tea" }]);
});

describe("what a test administers", () => {
  const acl = { principal: "User:ann", operation: "read", resourceType: "topic", resource: "words" } as const;
  beforeAll(() => ottla.admin().alterConfigs([{ resource: { topic: "words" }, set: { "retention.ms": "7000000" } }]));

  test.each([1, 2])("is undone before the next, and what a hook has set up stays (%i)", async () => {
    const admin = ottla.admin();
    expect(await ownConfigs({ topic: "words" })).toEqual({ "retention.ms": "7000000" });
    expect(await ownConfigs({ broker: "default" })).toEqual({});
    expect(await ownConfigs({ topic: "users" })).toEqual({ "cleanup.policy": "compact" });
    expect((await admin.describeTopics(["audit"]))[0]?.partitions).toHaveLength(2);
    expect([await admin.listQuotas(), await admin.listUsers(), (await admin.describeAcls()).acls]).toEqual([[], [], []]);

    await admin.alterConfigs([
      { resource: { topic: "words" }, set: { "retention.ms": "1000", "max.message.bytes": "100" } },
      { resource: { broker: "default" }, set: { "log.retention.ms": "1000" } },
    ]);
    await admin.deleteTopics(["users", "audit"]);
    await admin.alterQuotas([{ clientId: "shop", limits: { producer_byte_rate: 1 } }]);
    await admin.setPasswords([{ name: "ann", password: "a long password" }]);
    await admin.createAcls([acl], { force: true });
  });
});

describe("a broker that a test has killed", () => {
  test("stays down for the hooks after the test", () => cluster.broker(1).kill());
  afterAll(() => expect(ottla.admin().describeCluster({ timeoutMs: 200 })).rejects.toThrow());
});

describe.concurrent("concurrent tests", () => {
  let onFirstSent: () => void;
  let onLastStarted: () => void;
  const firstSent = new Promise<void>((resolve) => (onFirstSent = resolve));
  const lastStarted = new Promise<void>((resolve) => (onLastStarted = resolve));

  test("keep their records while others start", async ({ expect }) => {
    await cluster.send("words", { value: "tea" });
    onFirstSent();
    await lastStarted;
    expect(await cluster.received("words")).toHaveLength(1);
  });
  // Vitest runs five at a time, so the last one starts after the record was sent.
  test.for([2, 3, 4, 5])("fill a concurrency slot until the first test has sent its record (%i)", () => firstSent);
  test("include one that starts after the first test has sent its record", () => onLastStarted());
});

test("a fault that no request has met is reported by a reset", async () => {
  using warnings = vi.spyOn(process, "emitWarning").mockReturnValue();
  await cluster.answer("Heartbeat", "REBALANCE_IN_PROGRESS");
  await ottla.producer().send("words", { value: "tea" });
  await cluster.reset();
  expect(warnings).toHaveBeenCalledWith(expect.stringMatching(/answer\("Heartbeat"\).*Produce of /), { code: "OTTLA_UNMET_FAULT" });
});
