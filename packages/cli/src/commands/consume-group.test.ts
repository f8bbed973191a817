import { TestNode } from "@ottla/testbed";
import { afterAll, beforeAll, expect, test } from "vitest";
import { command } from "./command.test.kit.ts";

let node: TestNode;

beforeAll(async () => void (node = await TestNode.start()));
afterAll(() => node[Symbol.asyncDispose]());

function consume(...args: string[]) {
  const { printed, ...running } = command(node, "consume", ...args, "--format", "%p:%v\\n");
  return { ...running, lines: () => printed.output.split("\n").slice(0, -1), errors: () => printed.errors };
}

let sent = 0;

/** Sends the next number to both partitions. */
async function send(topic: string): Promise<void> {
  const value = String(sent++);
  await node.ottla.producer().sendAll(
    topic,
    [0, 1].map((partition) => ({ partition, value })),
  );
}

const everything = (from: number): string[] =>
  [0, 1].flatMap((partition) => Array.from({ length: sent - from }, (_, n) => `${partition}:${from + n}`)).toSorted();

test("readers of one group share the partitions, and when one ends the other prints what comes next", { tags: "slow" }, async () => {
  await node.ottla.admin().createTopic({ name: "shared", partitions: 2 });
  const from = sent;
  const [one, other] = [consume("shared", "--follow", "-g", "team"), consume("shared", "--follow", "-g", "team")];
  const all = (): string[] => [...one.lines(), ...other.lines()];
  await expect
    .poll(async () => {
      await send("shared");
      return Math.min(one.lines().length, other.lines().length);
    })
    .toBeGreaterThan(0);
  one.interrupt();
  await one.code;
  await send("shared");
  await expect.poll(() => all().length).toBeGreaterThanOrEqual(2 * (sent - from));
  other.interrupt();
  await other.code;
  expect(all().toSorted()).toEqual(everything(from));
});

test(
  "consume in a group says that it waits while other members own all partitions, and reads them once they are released",
  { tags: "slow" },
  async () => {
    await node.ottla.admin().createTopic({ name: "held", partitions: 2 });
    const from = sent;
    await send("held");
    await using member = node.ottla.consumer({ group: "busy", topics: ["held"] });
    await member.assignment();
    const second = consume("held", "-g", "busy");
    await expect
      .poll(() => second.errors())
      .toBe("The other members of group busy read all partitions; waiting until they are done, or release some partitions\n");
    await member.close();
    expect(await second.code).toBe(0);
    expect(second.lines().toSorted()).toEqual(everything(from));
    const last = consume("held", "-g", "busy");
    expect([await last.code, last.lines()]).toEqual([0, []]);
  },
);

test("a member that reads to an offset ends there, and leaves the rest to the next", { tags: "slow" }, async () => {
  await node.ottla.admin().createTopic({ name: "part", partitions: 2 });
  const from = sent;
  await send("part");
  const all = everything(from);
  await send("part");
  const first = consume("part", "-g", "part", "--to", "1");
  expect([await first.code, first.lines().toSorted()]).toEqual([0, all]);
  const second = consume("part", "-g", "part");
  expect([await second.code, second.lines().length]).toEqual([0, 2]);
});

test("--from end skips the records of a topic that exists, also after a wait for another one", { tags: "slow" }, async () => {
  await node.ottla.admin().createTopic({ name: "early", partitions: 2 });
  await send("early");
  const from = sent;
  const reader = consume("early", "late", "--from", "end", "--follow");
  await expect.poll(reader.errors).toContain("Topic late does not exist yet");
  await node.ottla.admin().createTopic({ name: "late", partitions: 2 });
  await send("late");
  await expect.poll(reader.lines).toEqual(expect.arrayContaining(everything(from)));
  reader.interrupt();
  await reader.code;
  expect(reader.lines().toSorted()).toEqual(everything(from));
});
