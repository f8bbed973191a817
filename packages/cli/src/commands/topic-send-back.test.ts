import { randomBytes } from "node:crypto";
import { TestNode } from "@ottla/testbed";
import { afterAll, beforeAll, expect, test } from "vitest";
import { command } from "./command.test.kit.ts";

const NOTICE = "A group reads them once it runs with a dead-letter topic, on Ottla's client 0.3.0 or later\n";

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
    code: 1,
    output: "TOPIC  GROUP    SENT BACK\nmails  senders          2\n",
    errors: `${NOTICE}Not sent back: 0/2. No header says where they come from, such as "dead-letter.topic"\n`,
  });
  expect(await read("mails")).toBe(["good", "bad", "worse"].map((value) => `a=${value} language=en\n`).join(""));
  expect((await run("topic", "send-back", "mails-failed", "--json")).output).toBe("[]\n");
  await fail("senders");
  expect(JSON.parse((await run("topic", "send-back", "mails-failed", "--json")).output)).toEqual([
    { topic: "mails", group: "senders", records: 2 },
  ]);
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

    expect(await run("topic", "send-back", "dlq.jobs", "--all-groups")).toEqual({
      code: 1,
      output: "TOPIC  GROUP  SENT BACK\njobs   (all)          1\n",
      errors: "Not sent back: 0/0. They contain no copy of the original record, which is also gone from its topic\n",
    });
    expect(await read("jobs")).toBe("=new size=7\n=new size=7\n");
  },
);

test("a dead letter that has failed again goes back to the topic that it came from last", async () => {
  for (const name of ["bills-failed", "bills-failed-again"]) await node.ottla.admin().createTopic({ name, partitions: 1 });
  const headers = { "dead-letter.topic": "bills", "__dlq.errors.topic": "bills-failed" };
  await node.ottla.producer().send("bills-failed-again", { value: "unpaid", headers });
  const { output } = await run("topic", "send-back", "bills-failed-again", "--json", "--all-groups");
  expect(JSON.parse(output)).toEqual([{ topic: "bills-failed", group: null, records: 1 }]);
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
  expect(await drain("orders-failed", "alerts")).toEqual(["tea", "tea"]);
  expect(await node.ottla.admin().fetchGroupOffsets("billing")).toMatchObject([{ metadata: "" }]);
});

test("a dead letter without a copy of its record is sent back again after its copy has failed", { tags: "slow" }, async () => {
  await failIn("faxes", ["hello"]);
  await run("topic", "send-back", "faxes-failed");
  await drain("faxes", "faxes-mail");
  const origin = { topic: "faxes", partition: "-1", offset: "0", group: "faxes-mail", omitted: "value,headers" };
  const headers = Object.fromEntries(Object.entries(origin).map(([name, value]) => [`dead-letter.${name}`, value]));
  await node.ottla.producer().send("faxes-failed", { value: "", headers });
  await node.ottla.admin().deleteRecords([{ topic: "faxes", partition: 0, before: 1 }]);
  expect(await run("topic", "send-back", "faxes-failed")).toMatchObject({ code: 0 });
  expect(await drain("faxes", "faxes-mail")).toEqual(["hello"]);
});

test("the dead letters of other frameworks are named, and go back with --all-groups and their time", { tags: "slow" }, async () => {
  const { ottla } = node;
  await ottla.admin().createTopics(["visits", "visits.DLT"].map((name) => ({ name, partitions: 2 })));
  const timestamp = Date.now() - 3_600_000;
  const time = Buffer.alloc(8);
  time.writeBigInt64BE(BigInt(timestamp));
  const spring = {
    "kafka_dlt-original-topic": "visits",
    "kafka_dlt-original-partition": Buffer.of(0, 0, 0, 1),
    "kafka_dlt-original-timestamp": time,
  };
  await ottla.producer().sendAll("visits.DLT", [
    { partition: 0, value: "spring", headers: { ...spring, "kafka_dlt-exception-message": "no" } },
    { partition: 0, value: "connect", headers: { "__connect.errors.topic": "visits", "__connect.errors.partition": "1" } },
    {
      partition: 0,
      value: "java",
      headers: { "__dlq.errors.topic": "visits", "__dlq.errors.partition": "1", "__dlq.errors.group": "java" },
    },
  ]);
  await ottla.admin().commitGroupOffsets("java", [{ topic: "visits", partition: 0, offset: 0 }]);
  const refused = await run("topic", "send-back", "visits.DLT");
  expect(refused).toMatchObject({ code: 1, errors: expect.stringMatching(/0\/0, 0\/1\. .*--all-groups\n.*0\/2\. .*--all-groups/) });
  expect(await run("topic", "send-back", "visits.DLT", "--all-groups")).toMatchObject({ code: 0 });
  expect(await Array.fromAsync(ottla.consumer({ assign: [{ topic: "visits", partition: 1 }], until: "end" }))).toMatchObject([
    { value: Buffer.from("spring"), timestamp, headers: [] },
    { value: Buffer.from("connect"), headers: [] },
    { value: Buffer.from("java"), headers: [] },
  ]);
});

test("a dead letter that its topic rejects is named, holds up no other, and is tried again the next time", { tags: "slow" }, async () => {
  const large = randomBytes(3_000).toString("hex");
  await failIn("photos", ["a", "b", large, "c"]);
  const limit = (bytes: string) =>
    node.ottla.admin().alterConfigs([{ resource: { topic: "photos" }, set: { "max.message.bytes": bytes } }]);
  await limit("1000");
  const sendBack = () => run("topic", "send-back", "photos-failed", "--all-groups");
  expect(await sendBack()).toMatchObject({ code: 1, errors: expect.stringMatching(/^Not sent back: 0\/2\. /) });
  expect(await drain("photos", "photos-mail")).toEqual(["a", "b", "c"]);
  await limit("100000");
  expect(await sendBack()).toMatchObject({ code: 0 });
  expect(await drain("photos", "photos-mail")).toEqual([large]);
});

test("an old value goes to its group, but to the compacted topic only with --force", { tags: "slow" }, async () => {
  await failIn("prices", ["old", "older"], { "cleanup.policy": "compact" });
  await run("topic", "send-back", "prices-failed", "--record", "0/0");
  expect(await drain("prices", "prices-mail")).toEqual(["old"]);
  const forAll = ["topic", "send-back", "prices-failed", "--all-groups"];
  expect(await run(...forAll)).toMatchObject({ code: 1, errors: expect.stringMatching(/is compacted.*--force/) });
  await run(...forAll, "--force");
  expect(await drain("prices", "cache")).toEqual(["old", "older", "older"]);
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
  await run("topic", "send-back", "wide-failed", "--all-groups");
  // The ten records and the commit marker of a single transaction take 11 offsets. Each further transaction would take one more.
  const [end] = await admin.listOffsets([{ topic: "wide", partition: 0, at: "latest" }]);
  expect(end?.offset).toBeLessThanOrEqual(11);

  await node.ottla.producer().sendAll("wide-failed", letters.slice(3, 5));
  await run("topic", "send-back", "wide-failed", "--all-groups");
  expect((await drain("wide", "reader")).toSorted().join("")).toBe("012334456789");
});
