import { type Assignable, json, string } from "@ottla/client";
import { type Logger, silentLogger } from "@ottla/host";
import { globalTable, type Program, run, type RunOptions, stream, table } from "@ottla/streams";
import { Gate } from "@ottla/testbed";
import { expect, test } from "vitest";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";
import { freezable } from "./freezable.test.kit.ts";

const DAY_MS = 86_400_000;
const COMPACTED = { "cleanup.policy": "compact", "max.compaction.lag.ms": "1000" };
const SLOW = { tags: "slow" };

/** Starts a node whose compacted topic `users` has a value for the key `ann`. */
async function start(nodes: SimulatedNodes) {
  await nodes.start([1], [1]);
  const { clock } = nodes;
  const errors: string[] = [];
  const logger: Logger = { ...silentLogger, error: (_, text) => void errors.push(text) };
  const ottla = nodes.client("node-1:9093", { logger });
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
  const readAll = async (options: { group?: string; assign?: Assignable[] } = {}): Promise<string[]> => {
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
  return { clock, ottla, errors, send, compactAfter, deleteAndWait, readAll, readFirst, startProgram };
}

test("a group that resumes before a removed tombstone logs one error, and reads on", SLOW, async () => {
  await using nodes = new SimulatedNodes();
  const { errors, deleteAndWait, readAll } = await start(nodes);
  await readAll({ group: "cache" });
  await deleteAndWait(8);
  expect(await readAll({ group: "cache" })).toContain("bob=Bob");
  expect(errors).toEqual([expect.stringMatching(/^group "cache" may have missed tombstones in offsets 1 to 1 of users-0/)]);
});

test("new readers, and a group that has got its tombstone, log nothing", SLOW, async () => {
  await using nodes = new SimulatedNodes();
  const { errors, compactAfter, deleteAndWait, readAll } = await start(nodes);
  await readAll({ group: "cache" });
  await deleteAndWait(3);
  expect(await readAll({ group: "cache" })).toContain("ann=null");
  await compactAfter(0);
  expect(await readAll({ group: "new" })).not.toContain("ann=null");
  await readAll({ assign: [{ topic: "users", offset: 1 }] });
  await readAll({ group: "cache" });
  expect(errors).toEqual([]);
});

test("a running consumer logs an error if a tombstone was written and removed while it stood still", SLOW, async () => {
  await using nodes = new SimulatedNodes();
  const { errors, deleteAndWait, readFirst } = await start(nodes);
  const resume = await readFirst();
  await deleteAndWait(2);
  await resume();
  expect(errors).toEqual([expect.stringMatching(/^this consumer may have missed tombstones/)]);
});

test("a first pass logs nothing if a tombstone is removed whose value was gone before the pass began", SLOW, async () => {
  await using nodes = new SimulatedNodes();
  const { errors, send, compactAfter, readFirst, readAll } = await start(nodes);
  // These values put the tombstone beyond what the consumer prefetches.
  for (let n = 0; n < 8; n++) await send(`key ${n}`, "x".repeat(500_000));
  await send("ann", null);
  await compactAfter(0);
  const resume = await readFirst();
  await compactAfter(2);
  await resume();
  expect([errors, (await readAll()).includes("ann=null")]).toEqual([[], false]);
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
      // A changelog is compacted only if it gets new records.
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
