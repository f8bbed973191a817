import { json, topic } from "@ottla/client";
import { type MemoryHost, silentLogger } from "@ottla/host";
import { run, stream, tumbling } from "@ottla/streams";
import { describe, expect, test } from "vitest";
import { Machines, SOURCE } from "./machines.test.kit.ts";

const backedUp = { "remote.storage.url": SOURCE, "remote.backup.interval.ms": 1000 };
const named = (name: string, count: number) => Array.from({ length: count }, (_, n) => ({ value: `${name} ${n}` }));

/** One node with a backup, and its topics. */
async function source(...topics: string[]): Promise<Machines> {
  const at = new Machines();
  await at.start([1], [1], backedUp);
  await at.clock.run(
    at
      .client()
      .admin()
      .createTopics(topics.map((name) => ({ name, partitions: 1 }))),
  );
  return at;
}

/** @returns a time at which all changes so far were in a restore point */
async function backUp(at: Machines): Promise<number> {
  await at.clock.advance(5_000);
  return at.clock.wallMs();
}

async function replace(at: Machines, untilMs: number): Promise<void> {
  at.loseAll();
  await at.restore({ untilMs });
  await at.start([1]);
}

const outcomeOf = (running: Promise<unknown>): { text: string } => {
  const outcome = { text: "running" };
  running.then(
    () => (outcome.text = "done"),
    (error: Error) => (outcome.text = error.message),
  );
  return outcome;
};

describe.each(["node-1:9093", "node-1:9092"])("a client of %s that has outlived its cluster", (bootstrap) => {
  test("fails with advice, and neither skips nor writes a record", async () => {
    await using at = await source("orders", "payments");
    const send = (name: string, count: number) => at.clock.run(at.client().producer().sendAll("orders", named(name, count)));
    const seen: string[] = [];
    const eachRecord = ({ value }: { value: unknown }): void => void seen.push(String(value));
    const [reader, member, cashier] = [at.client(bootstrap), at.client(bootstrap), at.client(bootstrap)];
    const producer = at.client(bootstrap).producer();
    const outcomes = [
      reader.consumer({ assign: ["orders"], offsetReset: "earliest" }).run({ eachRecord }),
      member.consumer({ group: "billing", topics: ["orders"] }).run({ eachRecord }),
      cashier
        .consumer({ group: "cashiers", topics: ["orders"] })
        .runExactlyOnce({ eachRecord: ({ value }, tx) => void tx.send("payments", { value }) }),
    ].map(outcomeOf);
    await at.clock.run(producer.sendAll("orders", named("old", 2)));
    await at.clock.advance(10_000);
    const timeMs = await backUp(at);
    await at.clock.advance(1);
    await send("lost", 2);
    await at.clock.advance(2_000);
    await replace(at, timeMs);
    await send("new", 5);
    outcomes.push(outcomeOf(producer.send("orders", { value: "stale" })));
    await at.clock.advance(20_000);
    expect(outcomes).toEqual(outcomes.map(() => ({ text: expect.stringContaining("restart this application") })));
    expect(seen.filter((value) => value.startsWith("new"))).toEqual([]);
    expect([(await at.read("orders")).length, (await at.read("payments")).length]).toEqual([7, 2]);
  });
});

test.each(["old", "fresh"])("a windowed stream application with %s local state continues with exact results", async (state) => {
  await using at = await source("visits", "counts");
  const visits = topic("visits", json<string>());
  const perMinute = stream(visits)
    .groupBy((page) => page)
    .window(tumbling("1m", { grace: 0 }))
    .count();
  const program = stream(perMinute)
    .keyBy(() => "all")
    .to(topic("counts", json<number>()));
  const startMs = at.clock.wallMs();
  const visitWith = async (host: MemoryHost, minutes: readonly number[]): Promise<void> => {
    const app = await at.clock.run(
      run(program, { bootstrap: "node-1:9093", host, logger: silentLogger, id: "app", stateDirectory: "/state" }),
    );
    const records = minutes.map((minute) => ({ value: "home", timestamp: startMs + minute * 60_000 }));
    await at.clock.run(at.client().producer().sendAll(visits, records));
    await at.clock.advance(15_000);
    expect(app.status.dropped).toEqual({});
    await at.clock.run(app.close());
  };
  const machine = at.machine("app");
  await visitWith(machine, [0, 0]);
  const timeMs = await backUp(at);
  await at.clock.advance(1);
  await visitWith(machine, [0, 0, 0, 30]);
  await replace(at, timeMs);
  await visitWith(state === "old" ? machine : at.machine("other"), [0]);
  expect((await at.read("counts")).at(-1)).toMatch(/=3$/);
});

test("jobs that were done stay done, and the others are delivered", async () => {
  await using at = await source("jobs");
  const work = async (name: string): Promise<string[]> => {
    const done: string[] = [];
    const worker = at.client().consumer({ shareGroup: "workers", topics: ["jobs"] });
    void worker.run({ eachRecord: ({ value }) => void done.push(String(value)) });
    await at.clock.advance(5_000);
    await at.clock.run(at.client().producer().sendAll("jobs", named(name, 2)));
    await at.clock.advance(5_000);
    await at.clock.run(worker.close());
    return done.toSorted();
  };
  await work("done");
  await at.clock.run(at.client().producer().sendAll("jobs", named("waiting", 1)));
  await replace(at, await backUp(at));
  expect(await work("new")).toEqual(["new 0", "new 1", "waiting 0"]);
  at.crash(1);
  await at.start([1]);
  expect(await work("last")).toEqual(["last 0", "last 1"]);
});

test("a restored cluster backs itself up to a new store, and can be restored from there", async () => {
  await using at = await source("orders");
  await at.clock.run(at.client().producer().sendAll("orders", named("old", 2)));
  await backUp(at);
  at.loseAll();
  await at.restore();
  await at.start([1], [1], { ...backedUp, "remote.storage.url": "memory://new" });
  await at.clock.run(at.client().producer().sendAll("orders", named("new", 1)));
  await backUp(at);
  at.loseAll();
  await at.restore({ from: "memory://new" });
  await at.start([1]);
  expect(await at.read("orders")).toEqual(["0=old 0", "1=old 1", "2=new 0"]);
});

describe("a tiered topic", () => {
  const VALUES = Array.from({ length: 100 }, (_, n) => `${n}=${n}`);
  const small = { ...backedUp, "remote.storage.object.bytes": 1 << 16, "log.retention.check.interval.ms": 1000 };

  async function lostWithTiered(): Promise<Machines> {
    const at = new Machines();
    await at.start([1], [1], small);
    const configs = { "remote.storage.enable": "true", "local.retention.bytes": "100000", "segment.bytes": "1048576" };
    await at.clock.run(at.client().admin().createTopic({ name: "clicks", partitions: 1, configs }));
    const producer = at.client().producer({ compression: "none" });
    for (const n of VALUES.keys()) await at.clock.run(producer.send("clicks", { value: String(n).padEnd(1 << 15) }));
    await backUp(at);
    at.loseAll();
    return at;
  }

  test("comes back to the disk, and stays there without a store", async () => {
    await using at = await lostWithTiered();
    await at.restore();
    await at.start([1], [1], { "log.retention.check.interval.ms": 1000 });
    await at.clock.advance(5_000);
    expect(await at.read("clicks")).toEqual(VALUES);
  });

  test("stays tiered in a new store, whose collection keeps the copied objects", async () => {
    await using at = await lostWithTiered();
    const remoteStorageUrl = "memory://new";
    const stop = new AbortController();
    const onProgress = ({ doneBytes }: { doneBytes: number }): void => void (doneBytes > 2 << 20 && stop.abort(new Error("stopped")));
    await expect(at.restore({ remoteStorageUrl, signal: stop.signal, onProgress })).rejects.toThrow("stopped");
    at.stores.bytes.get = 0;
    const { bytes, tieredBytes } = await at.restore({ remoteStorageUrl });
    expect([bytes < 1 << 18, tieredBytes > 3 << 20, at.stores.bytes.get < 2 << 20]).toEqual([true, true, true]);
    at.stores.fault = ({ url }) => (url === SOURCE ? "refuse" : null);
    await at.start([1], [1], { ...small, "remote.storage.url": remoteStorageUrl, "remote.backup.retention.ms": 1000 });
    for (const value of ["100", "101"]) {
      await at.clock.run(at.client().producer().send("clicks", { value }));
      await at.clock.advance(30_000);
    }
    const all = [...VALUES, "100=100", "101=101"];
    expect(await at.read("clicks")).toEqual(all);
    at.loseAll();
    await at.restore({ from: remoteStorageUrl });
    await at.start([1]);
    expect(await at.read("clicks")).toEqual(all);
  });
});
