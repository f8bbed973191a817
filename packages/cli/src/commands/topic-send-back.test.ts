import { TestNode } from "@ottla/testbed";
import { afterAll, beforeAll, expect, test } from "vitest";
import { command } from "./command.test.kit.ts";

const NOTICE =
  "Each copy stays in its topic, so a Kafka client other than Ottla's that reads the topic later gets both the original and the copy\n";

let node: TestNode;

beforeAll(async () => void (node = await TestNode.start()));
afterAll(() => node[Symbol.asyncDispose]());

async function run(...args: string[]) {
  const { printed, code } = command(node, ...args);
  return { code: await code, ...printed };
}

const read = async (topic: string): Promise<string> => (await run("consume", topic, "--format", "%k=%v %h\\n")).output;

test("dead letters go back once, as they were", { tags: "slow" }, async () => {
  const { ottla } = node;
  for (const name of ["mails", "mails-failed"]) await ottla.admin().createTopic({ name, partitions: 1 });
  const mails = ["good", "bad", "worse"].map((value) => ({ key: "a", value, headers: { language: "en" } }));
  await ottla.producer().sendAll("mails", mails);
  const fail = async (group: string): Promise<void> => {
    await using consumer = ottla.consumer({ group, topics: ["mails"], until: "end" });
    await consumer.run({
      deadLetterTopic: "mails-failed",
      eachRecord({ value }) {
        if (String(value) !== "good") throw new Error("no address");
      },
    });
  };
  await fail("senders");
  await ottla.producer().send("mails-failed", { key: null, value: "a note" });

  expect(await run("topic", "send-back", "mails-failed")).toEqual({
    code: 0,
    output: "TOPIC  SENT BACK\nmails          2\n",
    errors: `${NOTICE}Records skipped because no header says where they come from: 1\n`,
  });
  const originals = ["good", "bad", "worse"].map((value) => `a=${value} language=en\n`);
  const copies = ["bad", "worse"].map((value) => `a=${value} language=en,ottla-only-for=mails senders\n`);
  expect(await read("mails")).toBe([...originals, ...copies].join(""));
  expect((await run("topic", "send-back", "mails-failed", "--json")).output).toBe("[]\n");
  await fail("senders");
  expect(JSON.parse((await run("topic", "send-back", "mails-failed", "--json")).output)).toEqual([{ topic: "mails", records: 2 }]);
});

test(
  "for a dead letter in Kafka's share group format, send-back copies the original record, and fails if that is deleted",
  { tags: "slow" },
  async () => {
    const { ottla } = node;
    for (const name of ["jobs", "dlq.jobs"]) await ottla.admin().createTopic({ name, partitions: 1 });
    await ottla.producer().sendAll("jobs", [{ value: "old" }, { value: "new", headers: { size: "7" } }]);
    const letter = (offset: number) => ({
      value: null,
      headers: { "__dlq.errors.topic": "jobs", "__dlq.errors.partition": "0", "__dlq.errors.offset": String(offset) },
    });
    await ottla.producer().sendAll("dlq.jobs", [letter(0), letter(1)]);
    await ottla.admin().deleteRecords([{ topic: "jobs", partition: 0, before: 1 }]);

    expect(await run("topic", "send-back", "dlq.jobs")).toEqual({
      code: 1,
      output: "TOPIC  SENT BACK\njobs           1\n",
      errors: `${NOTICE}Dead letters not sent back because they contain no copy of the original record, which is also gone from its topic: 1\n`,
    });
    expect(await read("jobs")).toBe("=new size=7\n=new size=7\n");
  },
);

test("a dead letter that has failed again goes back to the topic that it came from last", async () => {
  for (const name of ["bills-failed", "bills-failed-again"]) await node.ottla.admin().createTopic({ name, partitions: 1 });
  const headers = { "dead-letter.topic": "bills", "__dlq.errors.topic": "bills-failed" };
  await node.ottla.producer().send("bills-failed-again", { value: "unpaid", headers });
  const { output } = await run("topic", "send-back", "bills-failed-again", "--json");
  expect(JSON.parse(output)).toEqual([{ topic: "bills-failed", records: 1 }]);
});

/** Reads a topic to its end, and returns the values that the group has processed. With `isBroken` they all become dead letters. */
async function drain(topic: string, group: string, { isBroken = false } = {}): Promise<string[]> {
  const values: string[] = [];
  await using consumer = node.ottla.consumer({ group, topics: [topic], until: "end" });
  await consumer.run({
    deadLetterTopic: `${topic}-failed`,
    eachRecord({ value }) {
      if (isBroken) throw new Error("on purpose");
      values.push(String(value));
    },
  });
  return values;
}

async function failIn(topic: string, values: readonly string[], configs: Record<string, string> = {}): Promise<void> {
  await node.ottla.admin().createTopics([
    { name: topic, partitions: 1, configs },
    { name: `${topic}-failed`, partitions: 1 },
  ]);
  await node.ottla.producer().sendAll(
    topic,
    values.map((value) => ({ key: "ann", value })),
  );
  await drain(topic, `${topic}-mail`, { isBroken: true });
}

test("a dead letter reaches only the group that failed, also after it has failed again", { tags: "slow" }, async () => {
  await failIn("orders", ["tea"]);
  expect(await drain("orders", "billing")).toEqual(["tea"]);
  expect(await run("topic", "send-back", "orders-failed")).toMatchObject({ code: 0, errors: NOTICE });
  await drain("orders", "orders-mail", { isBroken: true });
  expect(await drain("orders", "billing")).toEqual([]);
  expect(await run("topic", "send-back", "orders-failed")).toMatchObject({ code: 0, errors: NOTICE });

  expect(await drain("orders", "orders-mail")).toEqual(["tea"]);
  expect(await drain("orders", "billing")).toEqual([]);
  expect(await drain("orders", "starts-later")).toEqual(["tea"]);
  // The second dead letter has the header too, which means nothing outside of its own topic.
  expect(await drain("orders-failed", "alerts")).toEqual(["tea", "tea"]);
  expect(await node.ottla.admin().fetchGroupOffsets("billing")).toMatchObject([{ metadata: "" }]);
});

test("a share group gets its own dead letter, and not that of another group", { tags: "slow" }, async () => {
  await failIn("parcels", ["lamp"]);
  const work = async (shareGroup: string, count: number, { isBroken = false } = {}): Promise<number[]> => {
    const offsets: number[] = [];
    const done = new AbortController();
    await using worker = node.ottla.consumer({ shareGroup, topics: ["parcels"] });
    await worker.run({
      signal: done.signal,
      concurrency: 1,
      retry: { attempts: 1 },
      deadLetterTopic: "parcels-failed",
      eachRecord({ offset }) {
        if (offsets.push(offset) === count) done.abort();
        if (isBroken) throw new Error("on purpose");
      },
    });
    return offsets;
  };
  await work("packers", 1, { isBroken: true });
  expect(await run("topic", "send-back", "parcels-failed")).toMatchObject({ code: 0, errors: NOTICE });
  await node.ottla.producer().send("parcels", { value: "vase" });
  // Offset 1 is for the consumer group, 2 for the packers, and 3 is a transaction marker.
  expect(await work("packers", 2)).toEqual([2, 4]);
  expect(await work("labelers", 2)).toEqual([0, 4]);

  const reset = ["group", "reset-offsets", "packers", "--topic", "parcels", "--to-earliest", "--execute"];
  expect(await run(...reset)).toMatchObject({ code: 1, errors: expect.stringMatching(/twice.*offset 1 of parcels-0.*--force/s) });
  await expect(node.ottla.admin().resetShareGroup("packers", [{ topic: "parcels", partition: 0, offset: 0 }])).rejects.toThrow("twice");
  expect(await run(...reset, "--force")).toMatchObject({ code: 0 });
  expect(await work("packers", 3)).toEqual([0, 2, 4]);
});

test("a dead letter without a copy of its record is sent back again after its copy has failed", { tags: "slow" }, async () => {
  await failIn("faxes", ["hello"]);
  await run("topic", "send-back", "faxes-failed");
  const origin = { topic: "faxes", partition: "0", offset: "1", group: "faxes-mail" };
  const headers = Object.fromEntries(Object.entries(origin).map(([name, value]) => [`__dlq.errors.${name}`, value]));
  await node.ottla.producer().send("faxes-failed", { value: null, headers });
  expect(await run("topic", "send-back", "faxes-failed")).toMatchObject({ code: 0, output: "TOPIC  SENT BACK\nfaxes          1\n" });
});

test("send-back names a group whose client may not skip the record, and continues with --force", { tags: "slow" }, async () => {
  await failIn("visits", ["home"]);
  await node.ottla.admin().commitGroupOffsets("java", [{ topic: "visits", partition: 0, offset: 1 }]);
  expect(await run("topic", "send-back", "visits-failed")).toMatchObject({ code: 1, errors: expect.stringMatching(/"java".*--force/s) });
  expect(await drain("visits", "visits-mail")).toEqual([]);
  expect(await run("topic", "send-back", "visits-failed", "--force")).toMatchObject({ code: 0, errors: expect.stringContaining("java") });
  expect(await drain("visits", "visits-mail")).toEqual(["home"]);
});

test("a dead letter whose group is gone goes to every group, and only with --force", { tags: "slow" }, async () => {
  await failIn("refunds", ["7"]);
  await node.ottla.admin().deleteGroups(["refunds-mail"]);
  await drain("refunds", "renamed");
  expect(await run("topic", "send-back", "refunds-failed")).toMatchObject({ code: 1, errors: expect.stringContaining('"renamed"') });
  await run("topic", "send-back", "refunds-failed", "--force");
  expect(await drain("refunds", "renamed")).toEqual(["7"]);
});

test("an old value goes back to a compacted topic only with --force, and then no group skips it", { tags: "slow" }, async () => {
  await failIn("prices", ["old"], { "cleanup.policy": "compact" });
  await node.ottla.producer().send("prices", { key: "ann", value: "new" });
  expect(await run("topic", "send-back", "prices-failed")).toMatchObject({ code: 1, errors: expect.stringContaining("is compacted") });
  await run("topic", "send-back", "prices-failed", "--force");
  expect(await drain("prices", "cache")).toEqual(["old", "new", "old"]);
});

test("dead letters that --record or release 0.1.0 has sent are not sent again, even without the old group", { tags: "slow" }, async () => {
  await failIn("fines", ["a", "b", "c", "d"]);
  const admin = node.ottla.admin();
  await admin.commitGroupOffsets("ottla-send-back.fines-failed", [{ topic: "fines-failed", partition: 0, offset: 1 }]);
  await run("topic", "send-back", "fines-failed", "--record", "0/2");
  await admin.deleteGroups(["ottla-send-back.fines-failed"]);
  expect((await run("topic", "send-back", "fines-failed", "--record", "0/2")).errors).toContain("--again");
  expect(await run("topic", "send-back", "fines-failed", "--record", "0/1", "--record", "0/9")).toMatchObject({ code: 1 });
  await run("topic", "send-back", "fines-failed");
  await run("topic", "send-back", "fines-failed", "--record", "0/0", "--again");
  expect(await drain("fines", "fines-mail")).toEqual(["c", "b", "d", "a"]);
});

test("the dead letters of many partitions share one transaction, and none goes back twice", { tags: "slow" }, async () => {
  const admin = node.ottla.admin();
  await admin.createTopics([
    { name: "wide", partitions: 1 },
    { name: "wide-failed", partitions: 10 },
  ]);
  const letters = Array.from({ length: 10 }, (_, partition) => ({
    partition,
    value: String(partition),
    headers: { "dead-letter.topic": "wide" },
  }));
  await node.ottla.producer().sendAll("wide-failed", letters);
  await run("topic", "send-back", "wide-failed");
  // The ten records and the commit marker of a single transaction take 11 offsets. Each further transaction would take one more.
  const [end] = await admin.listOffsets([{ topic: "wide", partition: 0, at: "latest" }]);
  expect(end?.offset).toBeLessThanOrEqual(11);

  await node.ottla.producer().sendAll("wide-failed", letters.slice(3, 5));
  await run("topic", "send-back", "wide-failed");
  expect((await drain("wide", "reader")).toSorted().join("")).toBe("012334456789");
});
