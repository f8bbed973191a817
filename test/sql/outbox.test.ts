import { PGlite } from "@electric-sql/pglite";
import * as opentelemetry from "@opentelemetry/api";
import { json, Ottla, topic } from "@ottla/client";
import { createOutbox, fromPGlite, tablesSql } from "@ottla/sql";
import { afterEach, beforeEach, expect, test } from "vitest";
import { z } from "zod";
import { Sdk } from "../cluster/opentelemetry.test.kit.ts";
import { grpcTest } from "../cluster/protocol.test.kit.ts";
import { insert, numbered, usePGlite, world } from "./sql.test.kit.ts";

usePGlite();
let w: Awaited<ReturnType<typeof world>>;
const newOutbox = () => createOutbox(w.ottla, w.database);
let outbox: ReturnType<typeof newOutbox>;

beforeEach(async () => {
  w = await world();
  outbox = newOutbox();
});
afterEach(() => w[Symbol.asyncDispose]());

const send = (...values: string[]) =>
  w.database.transaction((tx) =>
    outbox.sendAll(
      tx,
      "orders",
      values.map((value) => ({ key: value.slice(0, 1), value })),
    ),
  );

async function relayFor(ms = 6_000, relay = outbox) {
  const stop = new AbortController();
  w.clock.after(ms, () => stop.abort());
  await w.run(relay.run({ signal: stop.signal }));
}

/** Leaves the rows as a relay does that dies between the two commits. */
async function relayWithoutDeleting() {
  await w.pglite.exec("alter table ottla_relay add constraint stuck check (batch = 0)");
  await relayFor();
  await w.pglite.exec("alter table ottla_relay drop constraint stuck");
}

test("a record is sent if and only if its transaction commits, with all its fields", async () => {
  const bytes = Buffer.from([0, 255, 39, 92]);
  await w.pglite.transaction(async (tx) => {
    await outbox.send(tx, "orders", { value: "rolled back" });
    await tx.rollback();
  });
  await w.pglite.transaction((tx) =>
    outbox.send(tx, "orders", { key: bytes, value: null, timestamp: 7, headers: { "é'\0": bytes, none: null } }),
  );
  await relayFor();
  const found: unknown[] = [];
  await w.run(
    w.ottla.consumer({ assign: ["orders"], until: "end" }).run({
      eachRecord: (each) => void found.push([each.key, each.value, each.timestamp, each.header("é'\0"), each.headers[1]]),
    }),
  );
  expect(found).toEqual([[bytes, null, 7, bytes, { key: "none", value: null }]]);
  expect(await outbox.status()).toEqual({ waiting: 0, parked: 0, oldestAgeMs: 0 });
});

test("ids may commit out of order, and exceed 2^53", async () => {
  for (const id of ["9007199254740993", "5"]) {
    await w.pglite.exec(`alter table ottla_outbox alter id restart with ${id}`);
    await send(id);
    await relayFor();
  }
  expect(await w.values()).toEqual(["9007199254740993", "5"]);
});

test("a backlog of several batches keeps its order", async () => {
  await send(...numbered(4_100));
  await relayFor();
  expect(await w.values()).toEqual(numbered(4_100));
});

test("a batch has a limited number of headers, which take far more memory than bytes", async () => {
  const record = { value: "", headers: numbered(10_000).map(() => ["", null] as const) };
  await w.database.transaction((tx) =>
    outbox.sendAll(
      tx,
      "orders",
      numbered(11).map(() => record),
    ),
  );
  await relayFor();
  expect([await w.column("select batch::int from ottla_relay"), await w.column("table ottla_outbox")]).toEqual([[2], []]);
});

test("send rejects what is invalid or too large, which rolls back even if it is not awaited", async () => {
  const small = createOutbox(w.ottla, w.database, { maxRecordBytes: 10 });
  await w.database.transaction((tx) => small.send(tx, "orders", { key: "k", value: "123456789" }));
  const unawaited = w.database.transaction((tx) => {
    void small.send(tx, "orders", { value: "fits" });
    void small.send(tx, "orders", { key: "k", value: "1234567890" });
  });
  await expect(unawaited).rejects.toThrow("11 bytes");
  const typed = topic("orders", json(z.number().positive()));
  await expect(w.database.transaction((tx) => outbox.send(tx, typed, { value: -1 }))).rejects.toThrow("cannot be written");
  await expect(w.database.transaction((tx) => outbox.send(tx, "a'; --", { value: "" }))).rejects.toThrow("a'; --");
  expect(() => outbox.send(w.pglite as never, "orders", { value: "" })).toThrow("without an open transaction");
  expect((await outbox.status()).waiting).toBe(1);
});

test("a missing table is not created, and the error has its SQL", async () => {
  const options = { prefix: "My shop-" };
  const other = createOutbox(w.ottla, fromPGlite(w.pglite, options));
  const sql = tablesSql("postgres", options, "outbox").join(";\n");
  await expect(w.run(other.run())).rejects.toThrow(sql);
  await w.pglite.exec(sql);
  expect((await other.status()).waiting).toBe(0);
  expect(tablesSql("mysql", { prefix: "a".repeat(50) })).toHaveLength(4);
  for (const prefix of ['a"b', "a?", "a".repeat(51)]) expect(() => tablesSql("mysql", { prefix })).toThrow("1 to 50 bytes");
});

test("rows that were sent but not deleted are not sent again, also after the group has expired", async () => {
  await send("a", "b");
  await relayWithoutDeleting();
  expect((await outbox.status()).waiting).toBe(2);
  const admin = w.ottla.admin();
  for (const { group } of await w.run(admin.listGroups())) await w.run(admin.deleteGroups([group]));
  await send("c");
  await relayFor();
  expect(await w.values()).toEqual(["a", "b", "c"]);
});

test("another row with the id of a sent one is not deleted", async () => {
  await send("a");
  await relayWithoutDeleting();
  await w.pglite.exec("truncate ottla_outbox restart identity");
  await send("b");
  await expect(relayFor()).rejects.toMatchObject({ code: "DATABASE_BEHIND" });
  expect((await outbox.status()).waiting).toBe(1);
});

test("a rejected row is parked, and holds up only its key until it is retried", async () => {
  const setLimit = (bytes: number) =>
    w.run(w.ottla.admin().alterConfigs([{ resource: { topic: "orders" }, set: { "max.message.bytes": String(bytes) } }]));
  await setLimit(1_024);
  const large = "a".repeat(2_000);
  await send("a1", "b1", large, "a3", "b2");
  await w.database.transaction((tx) => outbox.send(tx, "failed", { partition: 9, value: "x" }));
  await w.database.transaction((tx) => outbox.send(tx, "failed", { value: "y" }));
  await relayFor(20_000);
  expect([await w.values(), await w.values("failed")]).toEqual([["a1", "b1", "b2"], ["y"]]);
  expect(await outbox.status()).toMatchObject({ waiting: 0, parked: 3 });
  expect(w.logged).toContainEqual(expect.stringContaining("are parked"));
  await setLimit(10_000);
  await outbox.retryParked();
  await relayFor(20_000);
  expect(await w.values()).toEqual(["a1", "b1", "b2", large, "a3"]);
});

test("the rows of a missing topic are parked, and other topics continue", async () => {
  w.ottla.neverAutoCreate("missing");
  await w.database.transaction((tx) => outbox.sendAll(tx, "missing", [{ value: "x" }, { value: "y" }]));
  await send("a");
  await relayFor(20_000);
  expect(await w.values()).toEqual(["a"]);
  expect(await w.column("select error from ottla_outbox")).toEqual(Array(2).fill(expect.stringContaining('"missing"')));
});

test.each(["DATABASE_BEHIND", "CLUSTER_BEHIND"])("a restore stops a running relay with %s, and the message leads out", async (code) => {
  const ended = outbox.run().catch((error: unknown) => error);
  await send("a");
  await w.clock.advance(6_000);
  const copies = await w.backUp();
  const restoreDatabase = await w.backUpDatabase();
  await send("b");
  await w.clock.advance(20_000);
  await (code === "CLUSTER_BEHIND" ? w.restore(copies) : restoreDatabase());
  await send("c");
  expect(await w.run(ended)).toMatchObject({ code });
  await w.pglite.exec(String(await ended).replace(/.*run: /, ""));
  await relayFor();
  expect(await w.values()).toEqual(code === "CLUSTER_BEHIND" ? ["a", "c"] : ["a", "b", "c"]);
});

test("a send wakes the relay of its process, which is otherwise idle, and ends with its client", async () => {
  let transactions = 0;
  const own = createOutbox(
    w.ottla,
    w.hooked((commit) => commit().finally(() => transactions++)),
  );
  const running = own.run({ pollIntervalMs: 60_000 });
  await w.clock.advance(70_000);
  expect(transactions).toBeLessThan(25);
  await w.pglite.transaction((tx) => own.send(tx, "orders", { value: "a" }));
  await w.clock.advance(500);
  expect(await w.values()).toEqual(["a"]);
  await w.run(Promise.all([running, w.ottla.close()]));
});

test("without a relay, the sender logs an error", async () => {
  await send("a");
  await w.clock.advance(61_000);
  expect(w.logged).toEqual([expect.stringContaining("Check that a process calls outbox.run()")]);
});

grpcTest("a job keeps its trace and its time, and gauges show it while it waits", async () => {
  await using sdk = new Sdk();
  const ottla = new Ottla({ bootstrap: w.bootstrap, host: w.host, opentelemetry });
  const traced = createOutbox(ottla, w.database);
  const deliverAt = Math.ceil(w.clock.wallMs()) + 20_000;
  await sdk.inSpan("request", () => w.database.transaction((tx) => traced.send(tx, "orders", { value: "a", deliverAt })));
  await w.clock.advance(2_000);
  expect(await sdk.metric("ottla.outbox.waiting")).toMatchObject([{ value: 1 }]);
  expect(await sdk.metric("ottla.outbox.age")).toMatchObject([{ value: expect.closeTo(2) }]);
  await relayFor(1_000, traced);
  const jobs: unknown[] = [];
  void w.ottla
    .consumer({ shareGroup: "g", topics: ["orders"] })
    .run({ eachRecord: (job) => void jobs.push([sdk.pathIn(job), w.clock.wallMs() >= deliverAt]) });
  await w.clock.runUntil(() => jobs.length > 0);
  expect(jobs).toEqual([["request", true]]);
  await w.run(ottla.close());
});

test("a backlog passes a quota that is too low for a full batch", async () => {
  await w.run(w.ottla.admin().alterQuotas([{ clientId: "ottla-client", limits: { producer_byte_rate: 100_000 } }]));
  await send(...numbered(40, "x".repeat(100_000)));
  await relayFor(150_000);
  expect(await outbox.status()).toMatchObject({ waiting: 0, parked: 0 });
  expect(await w.values()).toHaveLength(40);
});

test("a retry right after the relay has seen a blocked row releases that too", async () => {
  await send("a1", "a2");
  await w.pglite.exec("update ottla_outbox set parked = 1 where id = 1");
  let polls = 0;
  const racing = w.hooked(async (commit, statements) => {
    const result = await commit();
    if (statements[0]?.includes("as blocked") && polls++ === 0) await outbox.retryParked();
    return result;
  });
  await relayFor(6_000, createOutbox(w.ottla, racing));
  expect(await w.values()).toEqual(["a1", "a2"]);
});

test("a standby takes over from a relay on a copy of the database, which stops once it has rows", async () => {
  const copy = fromPGlite(w.pglite, { prefix: "copy_" });
  await copy.createTables();
  await w.pglite.exec("update copy_relay set name = (select name from ottla_relay)");
  const staging = createOutbox(w.client(), copy);
  const ended = staging.run().catch((error: unknown) => error);
  await w.clock.advance(10_000);
  await send("a");
  await relayFor(65_000);
  expect(await w.values()).toEqual(["a"]);
  await copy.transaction((tx) => staging.send(tx, "orders", { value: "staging" }));
  expect(await w.run(ended)).toMatchObject({ code: "DATABASE_BEHIND" });
  expect(await w.values()).toEqual(["a"]);
});

/** As with a registry whose response is not cached yet. */
const validatedLater = topic("orders", {
  ...json<string>(),
  forTopic: () => ({
    decode: String,
    headers: [],
    prepareDecode: () => null,
    encode: (text: string) => async () => (text === "invalid" ? Promise.reject(new Error("invalid value")) : Buffer.from(text)),
  }),
});

test.each([
  ["one record", "orders", 1],
  ["several statements", "orders", 101],
  ["an async codec", validatedLater, 1],
])("a send that is not awaited is rolled back with the driver's savepoint: %s", async (_, to, count) => {
  const records = numbered(count).map((value) => ({ value }));
  for (let steps = 0; steps < 5; steps++)
    await w.pglite.transaction(async (tx) => {
      await tx.query("savepoint before");
      const sending = outbox.sendAll(tx, to as string, records).catch(() => {});
      for (let step = 0; step < steps; step++) await tx.query("select 1");
      await tx.query("rollback to before");
      await sending;
    });
  expect(await outbox.status()).toMatchObject({ waiting: 0, parked: 0 });
});

test("in the driver's transaction, sends of several steps keep their order, and one that it cuts off is reported", async () => {
  await w.pglite.transaction(async (tx) => {
    await expect(outbox.send(tx, validatedLater, { value: "invalid" })).rejects.toThrow("invalid value");
    await Promise.all([outbox.send(tx, validatedLater, { value: "a" }), outbox.send(tx, "orders", { value: "b" })]);
  });
  await w.pglite.transaction(async (tx) => void outbox.send(tx, validatedLater, { value: "c" }));
  // Past the adapter, which would hold the commit back.
  let cutOff: Promise<unknown> = Promise.resolve();
  await PGlite.prototype.transaction.call(
    w.pglite,
    async (tx) => void (cutOff = outbox.send(tx, validatedLater, { value: "d" }).catch(String)),
  );
  await relayFor();
  expect(await w.values()).toEqual(["a", "b", "c"]);
  expect(await cutOff).toMatch(/transaction/i);
});

test("parallel sends share one check of the database, and spread their marks over many settings", async () => {
  let all: string[] = [];
  const database = w.hooked((commit, statements) => commit().finally(() => (all = statements)));
  await database.createTables();
  const parallel = createOutbox(w.ottla, database);
  const sendEach = (counts: number[]) =>
    database.executor.adapter.transaction(
      (tx) =>
        Promise.all(
          counts.map((count) =>
            parallel.sendAll(
              tx,
              "orders",
              numbered(count).map((value) => ({ value })),
            ),
          ),
        ),
      30_000,
    );
  await sendEach([1, 1, 1]);
  expect(all.filter((sql) => sql.includes("as place"))).toHaveLength(1);
  // The sends behind one of several statements have marks.
  await sendEach([101, ...Array(20).fill(1)]);
  expect(new Set(all.join().match(/ottla\.sends\w*/g)).size).toBeGreaterThan(10);
});

test("a relay waits for a database and a cluster that are down at its start", async () => {
  await send("a");
  let failures = 3;
  const machine = w.machine("service");
  machine.network.setFault({ stalled: true });
  w.clock.after(100_000, () => machine.network.setFault({}));
  const database = w.hooked((commit) => (failures-- > 0 ? Promise.reject(new Error("connect ECONNREFUSED")) : commit()));
  await relayFor(130_000, createOutbox(w.client(machine), database));
  expect(await w.values()).toEqual(["a"]);
});

test("a relay whose DELETE has no effect stops, and sends nothing twice", async () => {
  await w.pglite.exec("create rule kept as on delete to ottla_outbox do instead nothing");
  await send("a");
  await expect(relayFor()).rejects.toThrow('DELETE on "ottla_outbox" has had no effect');
  await w.pglite.exec("drop rule kept on ottla_outbox");
  await relayFor();
  expect(await w.values()).toEqual(["a"]);
});

test("one call continues on a wiped cluster, and changes nothing on the same one", async () => {
  const pass = async (value: string) => {
    await send(value);
    await w.fresh((ottla) => w.database.resetForNewCluster(ottla));
    await relayFor(6_000, createOutbox(w.client(), w.database));
    await w.fresh((ottla) =>
      ottla.consumer({ group: "g", topics: ["orders"], until: "end" }).runExactlyOnce({ database: w.database, eachRecord: insert }),
    );
  };
  await pass("a");
  await pass("b");
  await w.restore([]);
  await expect(relayFor(6_000, createOutbox(w.client(), w.database))).rejects.toThrow("resetForNewCluster");
  await w.create("orders");
  await pass("c");
  expect(await w.seen()).toEqual(["a", "b", "c"]);
});
