import { cpSync, mkdirSync, readdirSync, renameSync } from "node:fs";
import { cp, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type { Admin, OutgoingRecord } from "@ottla/client";
import { loadNodeConfig } from "@ottla/settings";
import { TestNode } from "@ottla/testbed";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { backupLine } from "../backup/banner.ts";
import { command } from "./command.test.kit.ts";

let directory: string;
let from: string;
let node: TestNode;

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), "ottla-backup-"));
  from = pathToFileURL(join(directory, "store")).href;
  node = await TestNode.start({ "remote.storage.url": from, "remote.backup.interval.ms": 100, "remote.storage.object.bytes": 500_000 });
});

afterAll(async () => {
  await node[Symbol.asyncDispose]();
  await rm(directory, { recursive: true, force: true });
});

async function run(...args: string[]) {
  const { printed, code } = command(node, ...args);
  return { code: await code, ...printed };
}

const restore = (topic: string, as: string, ...more: string[]) => run("restore", "--from", from, "--topic", topic, "--as", as, ...more);

/** Waits for a restore point in which the topic has so many offsets, or is absent.
 * @returns its time */
function backedUp(name: string, offsets: number | undefined): Promise<string> {
  return vi.waitFor(
    async () => {
      const [{ timeMs }] = JSON.parse((await run("backup", "list", "--from", from, "--json")).output);
      const until = new Date(timeMs).toISOString();
      const { output } = await run("backup", "list", "--from", from, "--topics", "--until", until, "--json");
      const topics: { name: string; offsets: number }[] = JSON.parse(output);
      expect(topics.find((topic) => topic.name === name)?.offsets).toBe(offsets);
      return until;
    },
    { timeout: 20_000 },
  );
}

async function createWith(name: string, records: OutgoingRecord[], configs = {}, partitions = 1): Promise<void> {
  await node.ottla.admin().createTopic({ name, partitions, configs });
  await node.ottla.producer().sendAll(name, records);
}

async function read(topic: string) {
  await using consumer = node.ottla.consumer({ assign: [{ topic }], until: "end", offsetReset: "earliest", isolation: "read_uncommitted" });
  const found = [];
  for await (const { records } of consumer.batches())
    for (const { partition, offset, key, value, headers, timestamp } of records)
      found.push({
        partition,
        offset,
        key: key && String(key),
        value: value && String(value),
        headers: headers.map((each) => [each.key, each.value && String(each.value)]),
        timestamp,
      });
  return found.toSorted((one, other) => one.partition - other.partition);
}

const values = async (topic: string) => (await read(topic)).map(({ value }) => value);

async function ownConfigs(topic: string): Promise<Record<string, string | null>> {
  const [described] = await node.ottla.admin().describeConfigs([{ topic }]);
  return Object.fromEntries(described?.configs.filter(({ source }) => source === "topic").map(({ name, value }) => [name, value]) ?? []);
}

/** A copy of the backup in which the object with this text is damaged. */
async function damagedCopy(name: string, text: string): Promise<{ url: string; repair: () => Promise<void> }> {
  const copy = join(directory, name);
  await cp(join(directory, "store"), copy, { recursive: true, filter: (path) => !path.endsWith(".uploads") });
  const originals = new Map<string, Buffer>();
  for (const entry of await readdir(copy, { recursive: true, withFileTypes: true })) {
    const path = join(entry.parentPath, entry.name);
    const bytes = entry.isFile() ? await readFile(path) : null;
    if (bytes?.includes(text) !== true) continue;
    originals.set(path, bytes);
    await writeFile(path, Buffer.from(bytes).fill(0, bytes.indexOf(text), bytes.indexOf(text) + 1));
  }
  const repair = async (): Promise<void> => {
    for (const [path, bytes] of originals) await writeFile(path, bytes);
  };
  return { url: pathToFileURL(copy).href, repair };
}

test(
  "a deleted topic comes back with its records and settings, but without the retention that would delete them",
  { tags: "slow" },
  async () => {
    const records = [
      { partition: 0, key: "a", value: "first", headers: [["h", "1"] as const, ["h", null] as const] },
      { partition: 0, key: "a", value: null },
      { partition: 2, key: "b", value: "x".repeat(500) },
    ];
    const configs = {
      "cleanup.policy": "compact",
      "message.timestamp.type": "LogAppendTime",
      "compression.type": "gzip",
      "max.message.bytes": "2000",
    };
    await createWith("orders", records, { ...configs, "retention.ms": "3600000" }, 3);
    await node.ottla.admin().alterConfigs([{ resource: { topic: "orders" }, set: { "confluent.value.schema.validation": "true" } }]);
    const before = await read("orders");
    await createWith("later", [{ value: "1" }]);
    await backedUp("later", 1);
    await node.ottla.admin().deleteTopics(["orders"]);
    await backedUp("orders", undefined);

    const { code, output, errors } = await restore("orders", "orders-back");
    expect([code, errors]).toEqual([0, ""]);
    expect(output).toContain("3 records in 3 partitions");
    expect(output).toContain("Offsets are renumbered from 0");
    expect(output).toMatch(/retention\.ms=-1 +was 3600000/);
    expect(output).toMatch(/schema\.validation=\(default\) +was true/);
    expect(await read("orders-back")).toEqual(before);
    expect(await ownConfigs("orders-back")).toEqual({ ...configs, "retention.ms": "-1", "retention.bytes": "-1" });
    expect(await node.ottla.admin().listGroups()).toEqual([]);
    expect(await restore("orders", "orders-back")).toMatchObject({
      code: 1,
      errors: expect.stringMatching(/that topic exists; choose another name with --as$/m),
    });

    expect((await restore("orders", "orders")).output).toMatch(/retention\.paused\.until\.ms=\d+ .* deletes expired records from/);
    const paused = { "retention.ms": "3600000", "retention.paused.until.ms": expect.stringMatching(/^\d{13}$/) };
    expect(await ownConfigs("orders")).toEqual({ ...configs, ...paused });
  },
);

test("a restored topic is kept for its delayed jobs, even if the backup does not say when they are due", { tags: "slow" }, async () => {
  const admin = node.ottla.admin();
  const deliverAt = Date.now() + 14 * 86_400_000;
  await createWith("reminders", [{ value: "later", deliverAt }]);
  await admin.alterConfigs([{ resource: { topic: "reminders" }, set: { "delayed.jobs.until.ms": null } }]);
  await node.ottla.producer().send("reminders", { value: "now" });
  await backedUp("reminders", 2);
  await admin.deleteTopics(["reminders"]);
  expect((await restore("reminders", "reminders")).code).toBe(0);
  const [described] = await admin.describeConfigs([{ topic: "reminders" }], { names: ["delayed.jobs.until.ms"] });
  expect(described?.configs).toMatchObject([{ value: String(deliverAt) }]);
});

test("deleted records, and those of aborted and open transactions, are left out", { tags: "slow" }, async () => {
  await createWith("payments", [{ value: "deleted" }, { value: "plain" }]);
  await node.ottla.admin().deleteRecords([{ topic: "payments", partition: 0, before: 1 }]);
  await using producer = node.ottla.producer({ transactionalId: "payments" });
  const aborted = producer.transaction(async (tx) => {
    await tx.send("payments", { value: "aborted" });
    throw new Error("no");
  });
  await expect(aborted).rejects.toThrow("no");
  await producer.transaction((tx) => tx.send("payments", { value: "committed" }));
  await producer.transaction(async (tx) => {
    await tx.send("payments", { value: "open" });
    await backedUp("payments", 6);
    expect(await restore("payments", "payments-back")).toMatchObject({ code: 0 });
  });
  expect(await read("payments-back")).toMatchObject([
    { offset: 0, value: "plain" },
    { offset: 1, value: "committed" },
  ]);
});

test("for a topic that was created again, the output says how to get the earlier one", { tags: "slow" }, async () => {
  await createWith("carts", [{ value: "old" }]);
  await backedUp("carts", 1);
  await node.ottla.admin().deleteTopics(["carts"]);
  await createWith("carts", [{ value: "new" }, { value: "newer" }]);
  await backedUp("carts", 2);
  const [, until = ""] = /use --until (\S+)/.exec((await restore("carts", "carts-new")).output) ?? [];
  expect(await values("carts-new")).toEqual(["new", "newer"]);
  expect(await restore("carts", "carts-old", "--until", until)).toMatchObject({ code: 0 });
  expect(await values("carts-old")).toEqual(["old"]);
});

describe("a damaged object", () => {
  const records = Array.from({ length: 40 }, (_, index) => ({ value: `click-${index}-`.padEnd(100_000, "x") }));
  const beginnings = async (topic: string) => (await values(topic)).map((value) => value?.slice(0, 9));

  beforeAll(async () => {
    await createWith("clicks", records);
    await backedUp("clicks", 40);
  });

  test("is named by verify, which finds no problem without it", async () => {
    const { url, repair } = await damagedCopy("verified", "click-30-");
    const { code, output } = await run("backup", "verify", "--from", url);
    expect(code).toBe(1);
    expect(output).toMatch(
      /^clicks-0, offsets \d+ to 3\d: the checksum of bytes .* is wrong\n {2}object +logs\/.*\n {2}restore points +20/,
    );
    const all = await run("backup", "verify", "--from", url, "--all", "--json");
    expect([all.code, JSON.parse(all.output)]).toMatchObject([1, { problems: [{ topic: "clicks", partition: 0 }] }]);
    await repair();
    expect(await run("backup", "verify", "--from", url, "--all")).toMatchObject({ code: 0, output: expect.stringContaining("intact") });
  });

  test("stops a restore, which continues without duplicates once it is repaired", { tags: "slow" }, async () => {
    const { url, repair } = await damagedCopy("resumed", "click-30-");
    const args = ["restore", "--from", url, "--as", "clicks-back", "--topic"];
    expect(await run(...args, "clicks")).toMatchObject({
      code: 1,
      errors: expect.stringMatching(/incomplete[^]*verify --all[^]*Cannot restore clicks-0 from offset \d+ on.*checksum/),
    });
    expect((await values("clicks-back")).length).toBeGreaterThan(8);
    await repair();
    expect(await run(...args, "other")).toMatchObject({ code: 1, errors: expect.stringContaining('an unfinished restore of "clicks"') });
    expect(await run(...args, "clicks")).toMatchObject({ code: 0, output: expect.stringContaining("40 records") });
    expect(await beginnings("clicks-back")).toEqual(await beginnings("clicks"));
  });

  test("is left out by a restore that accepts the loss, which says what is missing", { tags: "slow" }, async () => {
    const { url } = await damagedCopy("accepted", "click-30-");
    const { code, output } = await run("restore", "--from", url, "--topic", "clicks", "--as", "clicks-left", "--accept-loss");
    const [from = 0, to = 0] = /\n {2}clicks-0: offsets (\d+) to (\d+)\n/.exec(output)?.slice(1).map(Number) ?? [];
    expect([code, from <= 30 && to >= 30]).toEqual([0, true]);
    expect(await beginnings("clicks-left")).toEqual((await beginnings("clicks")).toSpliced(from, to + 1 - from));
  });

  test("is uploaded again by the time that the repair ends", { tags: "slow" }, async () => {
    // Waits for the uploads of the tests before, which would race with the removal.
    await run("backup", "repair");
    const logs = join(directory, "store", "logs");
    for (const name of await readdir(logs)) await rm(join(logs, name), { recursive: true });
    expect(await run("backup", "verify", "--from", from)).toMatchObject({
      code: 1,
      output: expect.stringContaining("ottla backup repair"),
    });
    expect(await run("backup", "repair")).toMatchObject({ code: 0, output: expect.stringContaining("The backup is up to date") });
    expect(await run("backup", "verify", "--from", from)).toMatchObject({ code: 0 });
  });

  test("is not given up by backup repair --accept-loss unless it is listed as lost", async () => {
    const given = await run("backup", "repair", "--accept-loss", "--topic", "clicks");
    expect(given).toMatchObject({ code: 0, output: expect.stringContaining("nothing was given up") });
  });

  test("stops a restore, which does not continue after someone else has written to the topic", { tags: "slow" }, async () => {
    const { url, repair } = await damagedCopy("written", "click-30-");
    const args = ["restore", "--from", url, "--topic", "clicks", "--as", "clicks-used"];
    await run(...args);
    await repair();
    await node.ottla.producer().send("clicks-used", { value: "foreign" });
    const { code, errors } = await run(...args);
    expect(code).toBe(1);
    expect(errors).toMatch(/something else has written to clicks-used-0.*may lack records of the backup/);
    // The topic has the only copy of the foreign record.
    expect(errors).not.toContain("topic delete");
    expect((await values("clicks-used")).at(-1)).toBe("foreign");
  });
});

test("a restore fails if someone else writes to a partition that it has already copied", { tags: "slow" }, async () => {
  await createWith("visits", [{ value: "restored", partition: 0 }], {}, 2);
  await backedUp("visits", 1);
  // The restore saves its progress once before the copy, and again after the last record of a partition.
  const { commitGroupOffsets } = Object.getPrototypeOf(node.ottla.admin()) as Admin;
  using _ = vi.spyOn(Object.getPrototypeOf(node.ottla.admin()) as Admin, "commitGroupOffsets").mockImplementation(async function (
    this: Admin,
    ...args
  ) {
    if ((await values("visits-back")).length > 0) await node.ottla.producer().send("visits-back", { value: "foreign", partition: 0 });
    return await commitGroupOffsets.apply(this, args);
  });
  expect(await restore("visits", "visits-back")).toMatchObject({
    code: 1,
    errors: expect.stringContaining("something else has written to visits-back-0"),
  });
  expect(await values("visits-back")).toEqual(["restored", "foreign"]);
});

test("the startup banner shows the backup's store, or a warning if another cluster has claimed that store", async () => {
  const { config } = loadNodeConfig({ flags: { "remote.storage.url": from } });
  const banner = async ({ bootstrap }: TestNode) => (await backupLine(config, bootstrap, new AbortController().signal)).join();
  await using second = await TestNode.start({ "remote.storage.url": from });
  await vi.waitFor(async () => expect(await banner(node)).toContain(`backup     ${from}, every`), { timeout: 20_000 });
  await vi.waitFor(async () => expect(await banner(second)).toMatch(/needs attention: .* has claimed it/), { timeout: 20_000 });
});

test.each(["nothing", "a restore point"])(
  "a directory that is unmounted while %s is written gets a new backup only on request",
  { tags: "slow" },
  async (written) => {
    const store = await mkdtemp(join(directory, "mounted-"));
    await using own = await TestNode.start({ "remote.storage.url": pathToFileURL(store).href, "remote.backup.interval.ms": 100 });
    const admin = own.ottla.admin();
    const waiting = { timeout: 20_000 };
    const idle = { checkedMs: expect.any(Number), newestPointMs: expect.any(Number), lagMs: 0, working: false };
    await vi.waitFor(async () => expect(await admin.describeBackup()).toMatchObject(idle), waiting);
    // The node runs in this thread, and must not see the steps in between.
    renameSync(store, `${store}-gone`);
    mkdirSync(join(store, ".uploads"), { recursive: true });
    const newest = join(
      "points",
      readdirSync(join(`${store}-gone`, "points"))
        .sort()
        .at(-1)!,
    );
    if (written !== "nothing") cpSync(join(`${store}-gone`, newest), join(store, newest));
    await admin.createTopic({ name: "later" });
    await vi.waitFor(async () => expect((await admin.describeBackup()).problems[0]?.reason).toContain("mount it"), waiting);
    expect(await command(own, "backup", "take-over").code).toBe(0);
  },
);

test("only the newest restore points are listed", { tags: "slow" }, async () => {
  await createWith("listed", []);
  await backedUp("listed", 0);
  await node.ottla.producer().send("listed", { value: "1" });
  await backedUp("listed", 1);
  const { output, errors } = await run("backup", "list", "--from", from, "--limit", "1");
  expect(output).toMatch(/^RESTORE POINT +AGE +NUMBER\n20\S+Z .*\n$/);
  expect(errors).toMatch(/^and \d+ older points?, back to 20/);
});

test.each([
  [["backup", "verify"], 2, "Name the backup with --from"],
  [["backup", "verify", "--from", "FROM", "--until", "2001-01-01"], 1, "There is no restore point at or before 2001"],
  [["backup", "verify", "--from", "FROM", "--until", "2001-01-01", "--all"], 2, "cannot be used with"],
  [["backup", "verify", "--from", "FROM", "--point", "999999999"], 1, "There is no restore point 999999999"],
  [["backup", "repair", "--accept-loss"], 2, "--accept-loss needs --topic"],
  [["backup", "repair", "--topic", "a"], 2, "need --accept-loss"],
  [["backup", "repair", "--accept-loss", "--topic", "unknown"], 1, "there is no such topic"],
  [["restore", "--from", "FROM", "--point", "1", "--until", "2001-01-01"], 2, "cannot be used with"],
  [["restore", "--from", "FROM", "--topic", "a"], 2, "--as a-restored"],
  [["restore", "--from", "FROM", "--topic", "a", "--as", "b", "--data-dir", "c"], 2, "--data-dir cannot be used with --topic"],
  [["restore", "--from", "FROM", "--as", "b"], 2, "--as needs --topic"],
  [["restore", "--from", "FROM", "--topic", "unknown", "--as", "b"], 1, 'has a topic "unknown"'],
])("%j is rejected", async (args, code, message) => {
  expect(await run(...args.map((each) => (each === "FROM" ? from : each)))).toMatchObject({
    code,
    errors: expect.stringContaining(message),
  });
});
