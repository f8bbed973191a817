import type { Ottla } from "@ottla/client";
import { type Logger, silentLogger } from "@ottla/host";
import type { Settings } from "@ottla/node";
import { describe, expect, test, vi } from "vitest";
import { listInDoubt } from "../../packages/cli/src/commands/transaction-in-doubt.ts";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";

const IDS = [1, 2, 3];
const place = { topic: "fragile", partition: 0 };
const ALL = [0, 1, 2, 3, 4, 5, 6, 7];

interface Story {
  commit: boolean;
  /** How many of the transaction's 8 batches are deleted first. Only the first batch shows which transaction it is. */
  deleted?: number;
  /** How many transactions the producer commits to another topic before the election. */
  later: number;
  configs?: Record<string, string>;
  /** Whether the producer uses transactions v1, with which it adds a partition before it writes there. */
  isClassic?: boolean;
  settings?: Settings;
}

function classicClient(nodes: SimulatedNodes) {
  const ottla = nodes.client("node-3:9092", { protocol: "kafka" });
  vi.spyOn(ottla.context.cluster.kafka, "featureLevel").mockReturnValue(0);
  return ottla;
}

/** What `ottla transaction list --in-doubt` prints. */
async function listed(nodes: SimulatedNodes, ottla: Ottla) {
  let printed = "";
  const print = (text: string | Uint8Array) => void (printed += String(text));
  const terminal = { interactive: false, write: async (text: string | Uint8Array) => print(text), error: print };
  await nodes.clock.run(listInDoubt(ottla, { terminal, env: {}, signal: new AbortController().signal, runsUntilStopped() {} }, false));
  return printed;
}

/** Ends a transaction while its follower is stopped, and then elects that follower uncleanly. */
async function loseTheMarker(nodes: SimulatedNodes, story: Story) {
  const { commit, deleted = 0, later, configs: own, isClassic = false, settings } = story;
  const { clock } = nodes;
  await nodes.start(IDS, IDS, settings);
  const ottla = nodes.client(IDS.map((id) => `node-${id}:9093`));
  const admin = ottla.admin();
  const configs = { "min.insync.replicas": "1" };
  await clock.run(admin.createTopic({ name: place.topic, assignments: [[1, 2]], configs: { ...configs, ...own } }));
  await clock.run(admin.createTopic({ name: "other", assignments: [[3]], configs }));
  const producer = (isClassic ? classicClient(nodes) : ottla).producer({ transactionalId: "p" });
  const transaction = producer.transaction(async (tx) => {
    for (const n of ALL) await tx.send(place.topic, { value: String(n) });
    await admin.deleteRecords([{ ...place, before: deleted }]);
    await nodes.running.get(2)?.close();
    if (!commit) throw new Error("aborted");
  });
  expect(
    await clock.run(
      transaction.then(
        () => "committed",
        (error: Error) => error.message,
      ),
    ),
  ).toBe(commit ? "committed" : "aborted");
  for (let n = 0; n < later; n++) await clock.run(producer.transaction((tx) => tx.send("other", { value: "later" })));

  nodes.kill(1);
  await nodes.stop(2);
  await nodes.start([2], IDS, settings);
  await clock.advance(15_000);
  if (own === undefined) await clock.run(admin.electLeaders([place], { unclean: true }));
  await clock.advance(15_000);
  return {
    ottla,
    admin,
    producer,
    write: (value: number) => clock.run(producer.transaction((tx) => tx.send(place.topic, { value: String(value) }))),
    resolve: (outcome: "commit" | "abort", firstOffset = 0) => clock.run(admin.resolveTransaction({ ...place, firstOffset, outcome })),
    inDoubt: async () => (await clock.run(admin.describeLogDirs())).flatMap((one) => one.partitions.flatMap(({ inDoubt = [] }) => inDoubt)),
    async read(isolation: "read_committed" | "read_uncommitted" = "read_committed") {
      const consumer = ottla.consumer({ assign: [{ ...place, offset: "beginning" }], until: "end", isolation });
      const values: number[] = [];
      const eachRecord = ({ value }: { value: unknown }) => void values.push(Number(String(value)));
      try {
        await clock.run(consumer.run({ eachRecord }));
      } finally {
        await clock.run(consumer.close());
      }
      return values;
    },
  };
}

test.each([
  { commit: true, deleted: 1, later: 0, read: ALL.slice(1) },
  { commit: true, deleted: 0, later: 1, read: ALL },
  { commit: false, deleted: 1, later: 1, read: [] },
])("a transaction that has lost its marker keeps its outcome (commit: $commit, deleted: $deleted, later: $later)", async (each) => {
  await using nodes = new SimulatedNodes();
  const { read, inDoubt } = await loseTheMarker(nodes, each);
  expect(nodes.warnings).toContainEqual(expect.stringContaining("the log had lost its end marker"));
  expect([await read(), await inDoubt()]).toEqual([each.read, []]);
});

test("a lost marker is written again if the log fails while it is written", async () => {
  await using nodes = new SimulatedNodes();
  // The leader logs this just before the marker reaches the disk. Earlier writes are those of the controller.
  let markers = 0;
  const warn = vi.spyOn(nodes.warnings, "push").mockImplementation((text) => {
    if (text.includes("is now committed in this partition") && ++markers === 1) nodes.host(2).disk.failNext("write", "EIO");
    return 0;
  });
  const { read } = await loseTheMarker(nodes, { commit: true, later: 0 });
  expect(warn).toHaveBeenCalledWith(expect.stringContaining("fragile accepts writes again"));
  expect(markers).toBe(2);
  expect(await read()).toEqual(ALL);
});

describe("a transaction whose outcome the controllers have forgotten too", () => {
  const advice = /offset 0 of partition 0 of topic fragile is in doubt.*"ottla transaction resolve fragile 0 0"/;

  test.each([true, false])("gets the outcome that an operator chooses, and its producer continues (commit: %s)", async (commit) => {
    await using nodes = new SimulatedNodes();
    const { read, resolve, write, inDoubt } = await loseTheMarker(nodes, { commit, later: 3 });
    expect(await read("read_uncommitted")).toEqual(ALL);
    await resolve(commit ? "commit" : "abort");
    await write(8);
    expect([await read(), await inDoubt()]).toEqual([commit ? [...ALL, 8] : [8], []]);
  });

  test("is reported to the operator, to its producer and to consumers", async () => {
    await using nodes = new SimulatedNodes();
    const { ottla, admin, read, write } = await loseTheMarker(nodes, { commit: true, later: 3 });
    expect(nodes.warnings).toContainEqual(expect.stringMatching(advice));
    expect((await nodes.clock.run(admin.describeHealth())).troubles).toContainEqual(expect.stringContaining("has a transaction in doubt"));
    await expect(write(8)).rejects.toThrow(advice);
    await expect(read()).rejects.toThrow(advice);
    const consumer = ottla.consumer({ assign: [{ ...place, offset: "beginning" }] });
    await expect(nodes.clock.run(consumer.run({ eachRecord: () => {} }))).rejects.toThrow(advice);
  });

  test("is listed and counted until it is resolved", async () => {
    await using nodes = new SimulatedNodes();
    const { ottla, resolve } = await loseTheMarker(nodes, { commit: true, later: 3 });
    const samples = () => nodes.running.get(2)?.samples() ?? [];
    const count = () => samples().find(({ name }) => name === "ottla_broker_transactions_in_doubt")?.values;
    expect(await listed(nodes, ottla)).toMatch(/^TOPIC +PARTITION +OFFSET +LAST OFFSET +PRODUCER\nfragile +0 +0 +7 +\d+\n$/);
    expect(count()).toMatchObject([{ value: 1 }]);
    await resolve("commit");
    expect(await listed(nodes, ottla)).toBe("No transaction is in doubt\n");
    expect(count()).toMatchObject([{ value: 0 }]);
  });

  test("may be missing from the list while its partition has no leader, and the list says so", async () => {
    await using nodes = new SimulatedNodes();
    const { ottla, admin } = await loseTheMarker(nodes, { commit: true, later: 3 });
    await nodes.stop(2);
    await nodes.start([1], IDS);
    await nodes.clock.advance(15_000);
    expect(await nodes.clock.run(admin.describeTopics([place.topic]))).toMatchObject([{ partitions: [{ leader: -1 }] }]);
    expect(await listed(nodes, ottla)).toContain("Partitions without a leader cannot be checked: 1");
  });

  test("is listed by its topic's id if the name is hidden from the user", async () => {
    await using nodes = new SimulatedNodes();
    const { ottla, admin } = await loseTheMarker(nodes, { commit: true, later: 3 });
    const directories = await nodes.clock.run(admin.describeLogDirs());
    const hidden = directories.map((each) => ({ ...each, partitions: each.partitions.map((one) => ({ ...one, topic: null })) }));
    vi.spyOn(ottla, "admin").mockReturnValue(admin);
    vi.spyOn(admin, "describeLogDirs").mockResolvedValue(hidden);
    expect(await listed(nodes, ottla)).toMatch(/\(id [\w-]{22}\) +0 +\d/);
  });

  test("cannot be listed over Kafka's protocol", async () => {
    await using nodes = new SimulatedNodes();
    await loseTheMarker(nodes, { commit: true, later: 3 });
    await expect(listed(nodes, classicClient(nodes))).rejects.toThrow("--in-doubt needs Ottla's own protocol");
  });

  test("is logged by the workers of a share group, which get its records afterwards", async () => {
    await using nodes = new SimulatedNodes();
    const { admin, resolve } = await loseTheMarker(nodes, { commit: true, later: 3 });
    await nodes.clock.run(admin.alterGroupConfigs("workers", { "share.isolation.level": "read_committed" }));
    const done: number[] = [];
    const error = vi.fn<Logger["error"]>();
    const ottla = nodes.client("node-3:9093", { logger: { ...silentLogger, error } });
    const worker = ottla.consumer({ shareGroup: "workers", topics: [place.topic], offsetReset: "earliest" });
    const running = worker.run({ eachRecord: ({ value }) => void done.push(Number(String(value))) });
    await nodes.clock.advance(5_000);
    expect(error).toHaveBeenCalledWith(expect.anything(), expect.stringMatching(advice));
    expect(done).toEqual([]);
    await resolve("commit");
    await nodes.clock.advance(5_000);
    await nodes.clock.run(Promise.all([running, worker.close()]));
    expect(done.toSorted()).toEqual(ALL);
  });

  test("keeps the backup from making restore points until it is resolved", async () => {
    await using nodes = new SimulatedNodes();
    const settings = { "remote.storage.url": "memory://bucket", "remote.backup.interval.ms": 5_000 };
    const { admin, resolve } = await loseTheMarker(nodes, { commit: true, later: 3, settings });
    const backupLater = async () => {
      await nodes.clock.advance(30_000);
      return (await nodes.clock.run(admin.describeHealth())).backup;
    };
    const before = await backupLater();
    expect(before?.problems).toMatchObject([{ ...place, reason: expect.stringContaining("transaction in doubt") }]);
    const resolvedMs = nodes.clock.wallMs();
    await resolve("commit");
    const after = await backupLater();
    expect(after?.problems).toEqual([]);
    expect(after?.newestPointMs).toBeGreaterThanOrEqual(resolvedMs);
  });

  test("outlasts later transactions of its producer, those of others, and a restart", async () => {
    await using nodes = new SimulatedNodes();
    const { ottla, read, resolve, write, inDoubt } = await loseTheMarker(nodes, { commit: true, later: 3 });
    await expect(write(8)).rejects.toThrow(advice);
    await nodes.clock.run(ottla.producer({ transactionalId: "q" }).transaction((tx) => tx.send(place.topic, { value: "9" })));
    await nodes.stop(2);
    await nodes.start([2], IDS);
    await nodes.clock.advance(15_000);
    expect(await inDoubt()).toMatchObject([{ firstOffset: 0, lastOffset: 7 }]);
    await resolve("commit");
    expect(await read()).toEqual([...ALL, 9]);
  });

  test.each([0, 1])(
    "is not confused with the next transaction of a transactions v1 producer, which can still use other topics (deleted: %i)",
    async (deleted) => {
      await using nodes = new SimulatedNodes();
      const { producer, read, resolve, inDoubt } = await loseTheMarker(nodes, { commit: true, later: 3, deleted, isClassic: true });
      const next = producer.transaction((tx) => tx.send(place.topic, { value: "8" })).catch((error: Error) => error.message);
      await nodes.clock.advance(1_000);
      await nodes.stop(2);
      await nodes.start([2], IDS);
      expect(await nodes.clock.run(next)).toEqual(expect.any(String));
      await nodes.clock.run(
        classicClient(nodes)
          .producer({ transactionalId: "p" })
          .transaction((tx) => tx.send("other", { value: "9" })),
      );
      expect(await inDoubt()).toMatchObject([{ firstOffset: 0 }]);
      await resolve("commit");
      expect(await read()).toEqual(ALL.slice(deleted));
    },
  );

  test("keeps the operator's decision although the first write of its marker fails", async () => {
    await using nodes = new SimulatedNodes();
    const { read, resolve, write } = await loseTheMarker(nodes, { commit: true, later: 3 });
    nodes.host(2).disk.failNext("write", "EIO");
    await resolve("commit");
    expect(nodes.warnings).toContainEqual(expect.stringContaining("fragile accepts writes again"));
    await write(8);
    expect(await read()).toEqual([...ALL, 8]);
  });

  test("is resolved only by its first offset, with a valid outcome, and once", async () => {
    await using nodes = new SimulatedNodes();
    const { read, resolve } = await loseTheMarker(nodes, { commit: true, later: 3 });
    await expect(resolve("abort", 1)).rejects.toThrow(/No transaction in doubt begins at offset 1 .* its oldest begins at offset 0/);
    await expect(resolve("abort", -1)).rejects.toThrow(/firstOffset: -1/);
    await expect(resolve("committed" as "commit")).rejects.toThrow(/must be "commit" or "abort"/);
    await resolve("commit");
    await expect(resolve("abort")).rejects.toMatchObject({ error: "INVALID_TXN_STATE" });
    expect(await read()).toEqual(ALL);
  });

  test.each([
    ["its records are deleted", { deleted: 8 }],
    ["its topic prefers availability to committed records", { configs: { "unclean.leader.election.enable": "true" } }],
  ])("needs no operator if %s", async (_, story) => {
    await using nodes = new SimulatedNodes();
    const { read, write } = await loseTheMarker(nodes, { commit: true, later: 3, ...story });
    expect(nodes.warnings).toContainEqual(expect.stringContaining("is now aborted in this partition"));
    await write(8);
    expect(await read()).toEqual([8]);
  });
});
