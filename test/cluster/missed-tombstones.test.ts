import { PGlite } from "@electric-sql/pglite";
import { type Assignable, json, string } from "@ottla/client";
import { type Logger, silentLogger } from "@ottla/host";
import { fromPGlite } from "@ottla/sql";
import { globalTable, type Program, run, type RunOptions, stream, table } from "@ottla/streams";
import { Gate } from "@ottla/testbed";
import { describe, expect, test } from "vitest";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";
import { freezable } from "./freezable.test.kit.ts";

const DAY_MS = 86_400_000;
const COMPACTED = { "cleanup.policy": "compact", "max.compaction.lag.ms": "1000" };
const MISSED = [expect.stringMatching(/^Compaction has removed tombstones in offsets 1 to 1 of users-0/)];
const SLOW = { tags: "slow" };

/** Starts a node whose compacted topic `users` has a value for the key `ann`. */
async function start(nodes: SimulatedNodes, bootstrap = "node-1:9093") {
  await nodes.start([1], [1]);
  const { clock } = nodes;
  const told: string[] = [];
  const logger: Logger = {
    ...silentLogger,
    warn: (_, text) => void (text.includes("tombstones") && told.push(text)),
    error: (_, text) => void told.push(`error: ${text}`),
  };
  const ottla = nodes.client(bootstrap, { logger });
  const others = ["visits", "out"].map((name) => ({ name, partitions: 1 }));
  await clock.run(ottla.admin().createTopics([{ name: "users", partitions: 1, configs: COMPACTED }, ...others]));
  const producer = ottla.producer();
  const send = (key: string, value: string | null, topic = "users") => clock.run(producer.send(topic, { key, value }));
  await send("ann", "Ann");
  /** Lets some days pass, and then the log be compacted. */
  const compactAfter = async (days: number): Promise<void> => {
    clock.shiftWall(days * DAY_MS);
    await send("bob", "Bob");
    await clock.advance(40_000);
  };
  const deleteAndWait = async (days: number): Promise<void> => {
    await send("ann", null);
    await compactAfter(0);
    await compactAfter(days);
  };
  const readAll = async (options: { group?: string; assign?: Assignable[]; count?: number } = {}): Promise<string[]> => {
    const found: string[] = [];
    const assign: Assignable[] = options.assign ?? ["users"];
    const consumer = ottla.consumer({ ...options, assign, until: "end" });
    await clock.run(consumer.run({ eachRecord: ({ key, value }) => void found.push(`${String(key)}=${String(value)}`) }));
    await clock.run(consumer.close());
    return found;
  };
  /** Starts a consumer without a group, which reads the first record and then fetches nothing until the returned function is called. */
  const readFirst = async (): Promise<() => Promise<void>> => {
    const consumer = ottla.consumer({ assign: ["users"], offsetReset: "earliest", prefetchBytes: 1024 });
    let count = 0;
    void consumer.run({ eachRecord: () => void (count++ === 0 && consumer.pause()) });
    await clock.advance(10_000);
    return async () => {
      consumer.resume();
      await clock.advance(10_000);
    };
  };
  const startProgram = async (name: string, program: Program, options: Partial<RunOptions> = {}) => {
    const gate = new Gate();
    const host = freezable(nodes.machine(name), gate);
    const app = await clock.run(run(program, { bootstrap: "node-1:9093", host, logger, id: "p", stateDirectory: "/state", ...options }));
    await clock.advance(10_000);
    return { app, gate };
  };
  return { clock, ottla, told, send, compactAfter, deleteAndWait, readAll, readFirst, startProgram };
}

test("a group that resumes before a removed tombstone logs one warning, and reads on", SLOW, async () => {
  await using nodes = new SimulatedNodes();
  const { told, deleteAndWait, readAll } = await start(nodes);
  await readAll({ group: "cache" });
  await deleteAndWait(8);
  expect(await readAll({ group: "cache" })).toContain("bob=Bob");
  expect(told).toEqual(MISSED);
});

test("new readers, and a group that has got its tombstone, log nothing", SLOW, async () => {
  await using nodes = new SimulatedNodes();
  const { told, compactAfter, deleteAndWait, readAll } = await start(nodes);
  await readAll({ group: "cache" });
  await deleteAndWait(3);
  expect(await readAll({ group: "cache" })).toContain("ann=null");
  await compactAfter(0);
  expect(await readAll({ group: "new" })).not.toContain("ann=null");
  await readAll({ group: "cache" });
  expect(told).toEqual([]);
});

describe.each([
  ["gRPC", "node-1:9093"],
  ["Kafka's protocol", "node-1:9092"],
])("over %s", SLOW, (_, bootstrap) => {
  const USERS = { topic: "users", partition: 0 };

  test("a group that was away for too long logs a warning, and a new group does not", async () => {
    await using nodes = new SimulatedNodes();
    const { told, deleteAndWait, readAll } = await start(nodes, bootstrap);
    await readAll({ group: "cache" });
    await deleteAndWait(8);
    await readAll({ group: "new" });
    await readAll({ group: "cache" });
    expect(told).toEqual(MISSED);
  });

  test("a program that assigns its stored offset logs a warning", async () => {
    await using nodes = new SimulatedNodes();
    const { told, deleteAndWait, readAll } = await start(nodes, bootstrap);
    await deleteAndWait(2);
    await readAll({ assign: [{ ...USERS, offset: 1 }] });
    expect(told).toEqual(MISSED);
  });

  test("a program that reads a number of records from its stored offset logs a warning", async () => {
    await using nodes = new SimulatedNodes();
    const { told, deleteAndWait, readAll } = await start(nodes, bootstrap);
    await deleteAndWait(2);
    expect(await readAll({ assign: [{ ...USERS, offset: 1 }], count: 1 })).toEqual(["bob=Bob"]);
    expect(told).toEqual(MISSED);
  });

  test("a program that stops at the first record after its stored offset logs a warning", async () => {
    await using nodes = new SimulatedNodes();
    const { clock, ottla, told, deleteAndWait } = await start(nodes, bootstrap);
    await deleteAndWait(2);
    const consumer = ottla.consumer({ assign: [{ ...USERS, offset: 1 }] });
    await clock.run(consumer[Symbol.asyncIterator]().next());
    await clock.run(consumer.close());
    expect(told).toEqual(MISSED);
  });

  test("a program that seeks to its stored offset logs a warning, although the consumer has fetched from the beginning", async () => {
    await using nodes = new SimulatedNodes();
    const { clock, ottla, told, deleteAndWait } = await start(nodes, bootstrap);
    await deleteAndWait(2);
    const consumer = ottla.consumer({ assign: ["users"], offsetReset: "earliest" });
    await clock.run(consumer.assignment());
    await clock.advance(1_000);
    await clock.run(consumer.seek(USERS, 1));
    void consumer.run({ eachRecord: () => {} });
    await clock.advance(10_000);
    expect(told).toEqual(MISSED);
  });

  test("a member of a group that seeks to its stored offset logs a warning", async () => {
    await using nodes = new SimulatedNodes();
    const { clock, ottla, told, deleteAndWait } = await start(nodes, bootstrap);
    await deleteAndWait(2);
    const consumer = ottla.consumer({ group: "cache", topics: ["users"], onAssigned: (_, member) => member.seek(USERS, 1) });
    void consumer.run({ eachRecord: () => {} });
    await clock.advance(20_000);
    expect(told).toEqual(MISSED);
  });

  test("a program is told once, however often it seeks", async () => {
    await using nodes = new SimulatedNodes();
    const { clock, ottla, told, deleteAndWait } = await start(nodes, bootstrap);
    await deleteAndWait(2);
    await using consumer = ottla.consumer({ assign: ["users"], until: "end" });
    await clock.run(Array.fromAsync(consumer));
    expect(told).toEqual([]);
    for (let pass = 0; pass < 3; pass++) {
      await clock.run(consumer.seek(USERS, 1));
      expect(await clock.run(Array.fromAsync(consumer))).toHaveLength(1);
    }
    expect(told).toEqual(MISSED);
  });

  test("removed transaction markers, aborted tombstones and superseded ones are no missed tombstones", async () => {
    await using nodes = new SimulatedNodes();
    const { clock, ottla, told, send, compactAfter, readAll } = await start(nodes, bootstrap);
    const producer = ottla.producer({ transactionalId: "writer" });
    const aborted = producer.transaction(async (tx) => {
      await tx.send("users", { key: "ann", value: null });
      throw new Error("aborted");
    });
    await expect(clock.run(aborted)).rejects.toThrow("aborted");
    await send("eve", null);
    for (const key of ["eve", "joe"]) await clock.run(producer.transaction((tx) => tx.send("users", { key, value: "1" })));
    for (const days of [0, 2, 2]) await compactAfter(days);
    expect(await readAll({ assign: [{ ...USERS, offset: 1 }] })).toEqual(["eve=1", "joe=1", "bob=Bob"]);
    expect(told).toEqual([]);
  });
});

test("a consumer whose offset is in a database logs a warning, although its group has no offset any more", SLOW, async () => {
  await using pglite = await PGlite.create();
  await using nodes = new SimulatedNodes();
  const { clock, ottla, told, deleteAndWait } = await start(nodes);
  const database = fromPGlite(pglite);
  await database.createTables();
  const catchUp = async (): Promise<void> => {
    await using consumer = ottla.consumer({ group: "cache", topics: ["users"], until: "end" });
    await consumer.runExactlyOnce({ database, eachRecord: () => {} });
  };
  await clock.run(catchUp());
  await clock.run(ottla.admin().deleteGroups(["cache"]));
  await deleteAndWait(2);
  await clock.run(catchUp());
  expect(told).toEqual(MISSED);
});

test(
  "a process discards recent local state if delete.retention.ms was short for a while, and it has missed a tombstone",
  SLOW,
  async () => {
    await using nodes = new SimulatedNodes();
    const { clock, ottla, send, readAll, startProgram } = await start(nodes);
    const program = stream("visits", json())
      .join(table("users", string()), (_, name) => name)
      .to("out");
    const host = nodes.machine("one");
    await clock.run((await startProgram("one", program, { host })).app.close());
    const other = await startProgram("other", program);
    const topic = (await clock.run(ottla.admin().listTopics())).find((name) => name.endsWith("-changelog")) ?? "";
    const configure = (set: Record<string, string>) => clock.run(ottla.admin().alterConfigs([{ resource: { topic }, set }]));
    await configure({ "max.compaction.lag.ms": "1000", "delete.retention.ms": "1000" });
    await send("ann", null);
    await send("bob", "Bob");
    for (let n = 0; n < 4; n++) {
      await send("eve", String(n));
      await clock.advance(40_000);
    }
    await configure({ "delete.retention.ms": String(DAY_MS) });
    await clock.run(other.app.close());
    const { app } = await startProgram("one", program, { host });
    for (const key of ["ann", "bob"]) await send(key, "1", "visits");
    await clock.advance(10_000);
    await clock.run(app.close());
    expect(await readAll({ assign: [{ topic: "out", offset: 0 }] })).toEqual(['bob="Bob"']);
  },
);

test("a running consumer logs a warning if a tombstone was written and removed while it stood still", SLOW, async () => {
  await using nodes = new SimulatedNodes();
  const { told, deleteAndWait, readFirst } = await start(nodes);
  const resume = await readFirst();
  await deleteAndWait(2);
  await resume();
  expect(told).toEqual([expect.stringMatching(/^Compaction has removed tombstones/)]);
});

test("a first pass logs nothing if a tombstone is removed whose value was gone before the pass began", SLOW, async () => {
  await using nodes = new SimulatedNodes();
  const { told, send, compactAfter, readFirst, readAll } = await start(nodes);
  // These values put the tombstone beyond what the consumer prefetches.
  for (let n = 0; n < 8; n++) await send(`key ${n}`, "x".repeat(500_000));
  await send("ann", null);
  await compactAfter(0);
  const resume = await readFirst();
  await compactAfter(2);
  await resume();
  expect([told, (await readAll()).includes("ann=null")]).toEqual([[], false]);
});

test("a global table that was cut off forgets a key whose tombstone it has missed", SLOW, async () => {
  await using nodes = new SimulatedNodes();
  const { clock, send, deleteAndWait, readAll, startProgram } = await start(nodes);
  const named = stream("visits", json()).join(
    globalTable("users", string()),
    (_, { key }) => key,
    (_, name) => name,
  );
  const { app, gate } = await startProgram("one", named.to("out"));
  gate.hold();
  // This record answers the fetch that is waiting at the broker.
  await send("bob", "Bob");
  await deleteAndWait(2);
  gate.open();
  await clock.advance(60_000);
  for (const key of ["ann", "bob"]) await send(key, "1", "visits");
  await clock.advance(10_000);
  await clock.run(app.close());
  expect(await readAll({ assign: [{ topic: "out", offset: 0 }] })).toEqual(['bob="Bob"']);
});

test.each(["before", "after"])(
  "a standby that was cut off, and is back %s the active process ends, forgets a deleted key",
  SLOW,
  async (when) => {
    await using nodes = new SimulatedNodes();
    const { clock, ottla, send, compactAfter, readAll, startProgram } = await start(nodes);
    const program = stream("visits", json())
      .join(table("users", string()), (_, name) => name)
      .to("out");
    const active = await startProgram("active", program, { standbys: 1 });
    const standby = await startProgram("standby", program, { standbys: 1 });
    const topic = (await clock.run(ottla.admin().listTopics())).find((name) => name.endsWith("-changelog")) ?? "";
    await clock.run(ottla.admin().alterConfigs([{ resource: { topic }, set: { "max.compaction.lag.ms": "1000" } }]));
    expect(standby.app.status.standbys).toMatchObject([{ lag: 0 }]);
    standby.gate.hold();
    await compactAfter(0);
    await send("ann", null);
    for (const [n, days] of [0, 0, 40, 0].entries()) {
      await compactAfter(days);
      // New records make the changelog due for compaction.
      await send("eve", String(n));
      await clock.advance(40_000);
    }
    if (when === "before") standby.gate.open();
    await clock.advance(60_000);
    await clock.run(active.app.close());
    standby.gate.open();
    await clock.advance(60_000);
    for (const key of ["ann", "bob"]) await send(key, "1", "visits");
    await clock.advance(10_000);
    await clock.run(standby.app.close());
    expect(await readAll({ assign: [{ topic: "out", offset: 0 }] })).toEqual(['bob="Bob"']);
  },
);
