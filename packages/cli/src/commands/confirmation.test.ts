// A command that asks acts on what it has shown, although that may change while the question is open.
import { TestNode } from "@ottla/testbed";
import { afterAll, beforeAll, expect, test } from "vitest";
import { run } from "../program.ts";

let node: TestNode;

beforeAll(async () => {
  node = await TestNode.start();
});

afterAll(() => node[Symbol.asyncDispose]());

/** Runs a command on a terminal, whose user says yes after `meanwhile`. */
async function confirmed(line: string, meanwhile: () => Promise<unknown> = async () => {}): Promise<{ code: number; printed: string }> {
  let printed = "";
  const print = (text: string | Uint8Array): void => void (printed += Buffer.from(text).toString());
  const ask = (): Promise<string> => meanwhile().then(() => "y");
  const terminal = { interactive: false, showsOutput: true, write: async (text: string | Uint8Array) => print(text), error: print, ask };
  const env = { OTTLA_BOOTSTRAP: node.bootstrap.join(",") };
  return { code: await run(line.split(" "), { terminal, env, signal: new AbortController().signal }), printed };
}

async function createTopic(name: string): Promise<void> {
  await node.ottla.admin().createTopic({ name, partitions: 1 });
  await node.ottla.producer().sendAll(name, [{ value: "1" }, { value: "2" }, { value: "3" }]);
}

const commit = (name: string, offset: number): Promise<void> =>
  node.ottla.admin().commitGroupOffsets(name, [{ topic: name, partition: 0, offset }]);
const refused = (text: string): unknown => ({ code: 1, printed: expect.stringContaining(text) });

test("transaction abort does not abort the producer's next transaction", { tags: "slow" }, async () => {
  await createTopic("orders");
  await using producer = node.ottla.producer({ transactionalId: "checkout" });
  const begin = async (): Promise<() => Promise<void>> => {
    const [sent, mayCommit] = [Promise.withResolvers<unknown>(), Promise.withResolvers<void>()];
    const ended = producer.transaction(async (transaction) => {
      sent.resolve(await transaction.send("orders", { value: "x" }));
      await mayCommit.promise;
    });
    await sent.promise;
    return () => {
      mayCommit.resolve();
      return ended;
    };
  };
  let finish = await begin();
  const startedMs = async (): Promise<unknown> => (await node.ottla.admin().listTransactions())[0]?.startedMs;
  const firstMs = await startedMs();
  const listed = await confirmed("transaction list --open");
  const aborted = await confirmed("transaction abort checkout", async () => {
    await finish();
    finish = await begin();
  });
  const byTime = await confirmed(`transaction abort checkout --started ${Number(firstMs) - 1}`);
  await finish();
  expect([aborted, byTime]).toEqual([refused("That transaction has ended"), refused("That transaction has ended")]);
  expect(listed.printed).toMatch(/PARTITIONS\ncheckout .* orders:0\n/);

  finish = await begin();
  expect(await confirmed(`transaction abort checkout --started ${Number(await startedMs())}`)).toMatchObject({ code: 0 });
  await expect(finish()).rejects.toThrow("aborted");
});

test.each([
  ["moved", "has changed from 2 to 1", (name: string) => commit(name, 1)],
  [
    "trimmed",
    "offset 0 of trimmed-0 was deleted",
    (topic: string) => node.ottla.admin().deleteRecords([{ topic, partition: 0, before: 1 }]),
  ],
  [
    "replaced",
    "was deleted and created again",
    async (name: string) => {
      await node.ottla.admin().deleteTopics([name]);
      await createTopic(name);
      await commit(name, 2);
    },
  ],
])("group reset-offsets refuses a preview that is out of date: %s", { tags: "slow" }, async (name, reason, change) => {
  await createTopic(name);
  await commit(name, 2);
  expect(await confirmed(`group reset-offsets ${name} --all-topics --to-earliest`, () => change(name))).toEqual(refused(reason));
  expect((await node.ottla.admin().fetchGroupOffsets(name))[0]?.offset).toBeGreaterThan(0);
});

test("streams remove keeps an application that has run since it was shown", { tags: "slow" }, async () => {
  const admin = node.ottla.admin();
  await createTopic("sales");
  await admin.createTopic({ name: "sales-program" });
  await node.ottla.producer().send("sales-program", { key: "@format", value: "1" });
  await commit("sales", 1);
  expect(await confirmed("streams remove sales", () => commit("sales", 2))).toEqual(refused("has run or changed"));
  expect(await admin.listTopics()).toContain("sales-program");
  expect(await confirmed("streams remove sales")).toMatchObject({ code: 0 });
  expect(await admin.listTopics()).not.toContain("sales-program");
});

test("topic delete names the recent clients, and spares a topic that is created again during the question", { tags: "slow" }, async () => {
  await createTopic("retired");
  expect((await confirmed("topic clients retired")).printed).toMatch(/LAST SEEN\nwriter .*\nOther clients were not seen since 2/);
  const { code, printed } = await confirmed("topic delete retired", async () => {
    await node.ottla.admin().deleteTopics(["retired"]);
    await createTopic("retired");
  });
  expect(printed).toMatch(/Clients of retired:\n {2}writer \S+ at \S+, last seen 2/);
  expect(code).toBe(1);
  expect(await node.ottla.admin().listTopics()).toContain("retired");
});

test("topic delete says how many records it has deleted", { tags: "slow" }, async () => {
  await createTopic("old");
  expect(await confirmed("topic delete old")).toEqual({ code: 0, printed: expect.stringContaining("deleted, with up to 3 records") });
});
