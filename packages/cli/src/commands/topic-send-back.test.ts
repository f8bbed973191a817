import { TestNode } from "@ottla/testbed";
import { afterAll, beforeAll, expect, test } from "vitest";
import { command } from "./command.test.kit.ts";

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
    errors: "Records skipped because no header says where they come from: 1\n",
  });
  expect(await read("mails")).toBe(["good", "bad", "worse", "bad", "worse"].map((value) => `a=${value} language=en\n`).join(""));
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
      errors: "Dead letters not sent back because they contain no copy of the original record, which is also gone from its topic: 1\n",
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
