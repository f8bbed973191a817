import { mkdtempDisposable } from "node:fs/promises";
import { tmpdir } from "node:os";
import { TestNode } from "@ottla/testbed";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { command } from "./command.test.kit.ts";

let node: TestNode;

beforeAll(async () => {
  node = await TestNode.start();
});

afterAll(() => node[Symbol.asyncDispose]());

async function reset(...args: string[]): Promise<unknown> {
  const { code, printed } = command(node, "group", "reset-offsets", "senders", "--json", ...args);
  expect([await code, printed.errors]).toEqual([0, expect.not.stringContaining("Cannot")]);
  return JSON.parse(printed.output);
}

test("for a share group, --to-current and --shift-by count from its first unfinished job", { tags: "slow" }, async () => {
  const { ottla } = node;
  await ottla.admin().createTopic({ name: "emails", partitions: 1 });
  await ottla.producer().sendAll("emails", [{ value: "1" }, { value: "2" }, { value: "3" }]);
  const stop = new AbortController();
  await ottla.consumer({ shareGroup: "senders", topics: ["emails"] }).run({
    signal: stop.signal,
    eachRecord({ value }) {
      if (String(value) === "3") stop.abort();
    },
  });
  await ottla.producer().send("emails", { value: "4" });
  expect(await reset("--all-topics", "--to-current")).toMatchObject([{ topic: "emails", partition: 0, now: 3, new: 3 }]);
  expect(await reset("--topic", "emails", "--shift-by", "-2", "--execute")).toMatchObject([{ now: 3, new: 1 }]);
  expect(await ottla.admin().shareProgress("senders")).toMatchObject([{ start: 1, left: 3 }]);
});

describe("a share group with unfinished jobs among finished ones", { tags: "slow" }, () => {
  const MINUTE_MS = 60_000;
  let queues = 0;

  /** Partition 0 has 3 old reminders and then 4 recent jobs, which are finished. Partition 1 has 2 old reminders. */
  async function newQueue() {
    const { ottla } = node;
    const name = `queue-${++queues}`;
    const admin = ottla.admin();
    await admin.createTopic({ name, partitions: 2 });
    const reminder = { value: "reminder", timestamp: Date.now() - 60 * MINUTE_MS, deliverAt: Date.now() + 600 * MINUTE_MS };
    const recent = { value: "recent", partition: 0, timestamp: Date.now() - 5 * MINUTE_MS };
    await ottla
      .producer()
      .sendAll(name, [...[0, 0, 0, 1, 1].map((partition) => ({ ...reminder, partition })), recent, recent, recent, recent]);
    const left = async (): Promise<(number | null)[]> => (await admin.shareProgress(name)).map((each) => each.left);
    /** Runs a worker until only the reminders are left, and returns the offsets of its jobs. */
    const work = async (): Promise<number[]> => {
      const offsets: number[] = [];
      const worker = ottla.consumer({ shareGroup: name, topics: [name] });
      const running = worker.run({ eachRecord: ({ offset }) => void offsets.push(offset) });
      await expect
        .poll(() => admin.shareProgress(name), { timeout: 30_000 })
        .toMatchObject([
          { left: 3, waiting: 3 },
          { left: 2, waiting: 2 },
        ]);
      await worker.close();
      await running;
      return offsets;
    };
    await work();
    const run = async (...args: string[]) => {
      const { code, printed } = command(node, "group", "reset-offsets", name, ...args);
      return { code: await code, ...printed };
    };
    return { name, admin, left, work, run };
  }

  test("a rewind repeats the jobs since then, and keeps the older unfinished ones in all partitions", async () => {
    const { name, left, work, run } = await newQueue();
    await node.ottla.producer().send(name, { value: "unseen", partition: 1, timestamp: Date.now() - 30 * MINUTE_MS });
    expect(await run("--all-topics", "--by-duration", "10m", "--execute")).toMatchObject({
      code: 0,
      errors: expect.stringContaining("will repeat 4 finished jobs, and keep 6 older unfinished jobs"),
    });
    expect(await left()).toEqual([7, 3]);
    expect((await work()).toSorted((a, b) => a - b)).toEqual([2, 3, 4, 5, 6]);
  });

  test("--to-current changes nothing, and a file of its offsets repeats finished jobs only with --force", async () => {
    const { left, run } = await newQueue();
    await using folder = await mkdtempDisposable(`${tmpdir()}/offsets-`);
    const file = `${folder.path}/offsets.csv`;
    expect(await run("--all-topics", "--to-current", "--execute", "--to-file", file)).toMatchObject({
      code: 0,
      errors: expect.stringContaining("--from-file would repeat 4 finished jobs"),
    });
    expect(await run("--from-file", file, "--execute")).toMatchObject({
      code: 1,
      errors: expect.stringContaining("repeat 4 finished jobs"),
    });
    expect(await left()).toEqual([3, 2]);
    expect(await run("--from-file", file, "--execute", "--force")).toMatchObject({ code: 0 });
    expect(await left()).toEqual([7, 2]);
  });

  test.each([
    { target: ["--shift-by", "1"], dropped: [1, 1], after: [2, 1] },
    { target: ["--to-latest"], dropped: [3, 2], after: [0, 0] },
    { target: ["--by-duration", "1m"], dropped: [3, 2], after: [0, 0] },
  ])("$target drops jobs only with --force, repeats none, and the history counts them", async ({ target, dropped, after }) => {
    const { name, admin, left, run } = await newQueue();
    const effect = `would drop ${dropped.reduce((sum, count) => sum + count)} unfinished jobs`;
    expect((await run("--all-topics", ...target)).errors).toContain(`${effect}\nNothing is changed yet; do it with --execute --force`);
    expect(await run("--all-topics", ...target, "--execute")).toMatchObject({ code: 1, errors: expect.stringContaining(effect) });
    expect(await left()).toEqual([3, 2]);
    expect(await run("--all-topics", ...target, "--execute", "--force")).toMatchObject({ code: 0 });
    expect(await left()).toEqual(after);
    expect(JSON.stringify(await admin.describeChanges())).toMatch(
      new RegExp(`"${name}"[^}]*dropped jobs[^}]*0=${dropped[0]}, 1=${dropped[1]}`),
    );
  });

  test("the admin client drops jobs only with force", async () => {
    const { name, admin, left } = await newQueue();
    const plan = await admin.planGroupReset(name, [name], "end");
    await expect(admin.applyGroupReset(name, plan)).rejects.toThrow("would drop 5 unfinished jobs");
    const offsets = [{ topic: name, partition: 0, offset: 5 }];
    await expect(admin.resetShareGroup(name, offsets)).rejects.toThrow("would drop 3 unfinished jobs, and repeat 2 finished jobs");
    expect(await left()).toEqual([3, 2]);
    await admin.resetShareGroup(name, offsets, { force: true });
    expect(await left()).toEqual([2, 2]);
  });
});
