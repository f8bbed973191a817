import { bytes, type ConsumerRecord, json, string } from "@ottla/client";
import { nodeHost } from "@ottla/host";
import { describe, expect, test } from "vitest";
import { type Program, sessions, stream, table, testProgram, tumbling } from "../index.ts";
import { planOf } from "../program/plan.ts";
import { GlobalValues } from "../program/global-values.ts";
import { MemoryState } from "../state/memory-state.ts";
import { waitingBatch } from "../testing/waiting-batch.test.kit.ts";
import { heldTopics } from "../program/held-topics.ts";
import { Input } from "./input.ts";
import { Outbox } from "./outbox.ts";
import { RunningTask } from "./running-task.ts";
import { Task } from "./task.ts";

const numbers = json<number>();
type Sent = readonly [key: string, value: unknown, timestamp: number];

function recordOf(topic: string, [key, value, timestamp]: Sent, offset = 0): ConsumerRecord {
  const place = { topic, partition: 0, offset, leaderEpoch: 0 };
  return { ...place, timestamp, headers: [], key: Buffer.from(key), value: Buffer.from(JSON.stringify(value)) };
}

/** Tasks of a program as they run: many records in one transaction. Made anew with the same state, they have been restarted. */
function tasksOf(program: Program, { state = new MemoryState(), skip = false } = {}) {
  const plan = planOf(program);
  const { stages, topicNames } = plan;
  const held = new Set(heldTopics(plan).keys());
  const dropped: string[] = [];
  const failed: string[] = [];
  const outbox = new Outbox();
  const tasks = stages.map(
    (stage) =>
      new Task({
        stage,
        topicNames,
        partition: 0,
        clock: nodeHost().clock,
        globals: new GlobalValues(),
        outbox,
        skipsFailed: skip,
        heldTopics: held,
        committedEntries: (store) => state.committedEntries({ store, partition: 0 }),
        onDropped: (why) => void dropped.push(why),
        onFailed(_, record) {
          if (record?.value) failed.push(String(record.value));
          return skip;
        },
      }),
  );
  return {
    dropped,
    failed,
    tasks,
    outbox,
    /** Says that a topic of the program is complete up to a time, and what follows from that. */
    async complete(topic: string, ms: number, isDone = false): Promise<unknown[]> {
      for (const task of tasks) task.time.raiseWatermark(topic, isDone ? Math.max(ms, task.time.latestMsOfReaders(topic)) : ms);
      return await this.commit(tasks);
    },
    /** One transaction.
     * @returns what it writes */
    async send(topic: string, ...records: readonly Sent[]): Promise<unknown[]> {
      const reading = tasks.filter(({ stage }) => stage.sourceSteps.has(topic));
      for (const task of reading) for (const [at, record] of records.entries()) task.process(topic, recordOf(topic, record, at));
      return await this.commit(reading);
    },
    async commit(working: readonly Task[]): Promise<unknown[]> {
      const written: unknown[] = [];
      for (const task of working) {
        await task.finishCalls();
        await task.runDueWork();
        const position = { changelog: "", offset: 0, writtenMs: 0 };
        await state.write(task.changes().map((changed) => ({ ...changed, partition: 0, position })));
        task.onCommitted();
        for (const { key, value } of outbox.take()) written.push([String(key), JSON.parse(String(value))]);
      }
      return written;
    },
  };
}

describe("stream time", () => {
  const counted = (topic: string) =>
    stream(topic, numbers)
      .group()
      .window(tumbling("1m", { grace: 0 }))
      .count()
      .to(`${topic}-counts`);

  test("is separate for each step, so that a slower one drops nothing, even after a restart", async () => {
    const program = [counted("fast"), counted("slow")];
    const state = new MemoryState();
    const before = tasksOf(program, { state });
    await before.send("slow", ["k", 1, 1_000]);
    await before.send("fast", ["k", 1, 3_600_000]);
    const after = tasksOf(program, { state });
    expect(await after.send("slow", ["k", 1, 2_000])).toEqual([[expect.any(String), 2]]);
    expect(after.dropped).toEqual([]);
  });

  test("is that of the records that reach a window, however late the step before emits them", async () => {
    const minutes = [0, 1, 2, 3, 4].map((minute): Sent => ["k", minute, minute * 60_000]);
    const slow = stream("in", numbers).mapAsync(async (value) => {
      if (value === 0) await new Promise<void>((resolve) => setImmediate(resolve));
      return value;
    });
    const called = tasksOf(
      slow
        .group()
        .window(tumbling("1m", { grace: 0 }))
        .count()
        .to("out"),
    );
    expect(await called.send("in", ...minutes)).toHaveLength(5);
    expect(called.dropped).toEqual([]);

    const [left, right] = [stream("l", numbers), stream("r", numbers)];
    const alone = left.leftJoin(right, () => 1, { within: "5m", grace: 0 });
    const program = testProgram(
      alone
        .group()
        .window(tumbling("1m", { grace: 0 }))
        .count()
        .to("out"),
    );
    for (const timestamp of [0, 1_200_000, 2_400_000]) await program.send(left, 1, { key: `k${timestamp}`, timestamp });
    expect([program.received("out").length, program.dropped]).toEqual([2, {}]);
  });

  test("makes the alarms of a key ring before its later records are processed, even within one transaction", async () => {
    const asked = stream("s", string()).process<string, string>({
      name: "answers",
      each(value, moment) {
        moment.state = value === '"ask"' ? "waits" : null;
        if (value === '"ask"') moment.wakeAt(moment.timestamp + 10_000);
      },
      wake: (moment) => moment.state !== null && moment.emit("no answer"),
    });
    const records: Sent[] = [
      ["k", "ask", 0],
      ["x", "tick", 20_000],
      ["k", "answer", 60_000],
    ];
    expect(await tasksOf(asked.to("out")).send("s", ...records)).toEqual([["k", "no answer"]]);
    const apart = tasksOf(asked.to("out"));
    for (const [at, record] of records.entries()) expect(await apart.send("s", record)).toEqual(at === 1 ? [["k", "no answer"]] : []);
  });

  test("advances in a reader of an internal topic only as far as in all tasks that write it, even after a restart", async () => {
    const state = new MemoryState();
    const perMinute = stream("in", numbers)
      .keyBy(String)
      .group()
      .window(tumbling("1m", { grace: 0, emit: "on-close" }))
      .count({ name: "counts" });
    const before = tasksOf(perMinute.to("out"), { state });
    expect(await before.send("counts-input", ["k", 1, 10_000], ["k", 1, 3_600_000])).toEqual([]);
    const after = tasksOf(perMinute.to("out"), { state });
    expect(await after.send("counts-input", ["k", 1, 20_000])).toEqual([]);
    expect(await after.complete("counts-input", 60_000)).toEqual([[expect.any(String), 2]]);
    expect(await after.complete("counts-input", 0, true)).toEqual([]);
    expect(await after.send("counts-input", ["k", 1, 3_660_000])).toEqual([]);
    expect(await after.complete("counts-input", 0, true)).toEqual([[expect.any(String), 1]]);
    expect(after.dropped).toEqual([]);
  });

  test("makes records wait for an earlier alarm of their key, and keeps their order", async () => {
    const state = new MemoryState();
    const silences = stream("in", string())
      .keyBy(() => "k")
      .process<string[], string[]>({
        name: "silences",
        each(value, moment) {
          moment.state = [...(moment.state ?? []), value];
          moment.wakeAt(moment.timestamp + 10_000);
        },
        wake(moment) {
          if (moment.state !== null) moment.emit(moment.state);
          moment.state = null;
        },
      });
    const before = tasksOf(silences.to("out"), { state });
    await before.send("silences-input", ["k", "first", 0], ["k", "fourth", 60_000], ["k", "third", 40_000], ["k", "second", 5_000]);
    const after = tasksOf(silences.to("out"), { state });
    const told = await after.complete("silences-input", 50_000);
    expect(told).toEqual([['"first"', '"second"'], ['"third"']].map((values) => ["k", values]));
    expect(await after.complete("silences-input", 60_000)).toEqual([]);
    expect(await after.send("silences-input", ["k", "fifth", 90_000])).toEqual([]);
    expect(await after.complete("silences-input", 0, true)).toEqual([["k", ['"fourth"']]]);
  });

  test("decides which value of a table a record is joined with, if the table is read by time", () => {
    const events = stream("s", json<{ at: number }>(), { time: ({ at }) => at });
    const values = table("t", string(), { read: "by-time" });
    const program = tasksOf(events.leftJoin(values, (_, value) => value).to("out"));
    const [task] = program.tasks;
    const [first, second] = ["s", "t"].map((topic) => new Input({ topic, partition: 0 }, 0, 2));
    if (!task || !first || !second) throw new Error("a task with two inputs");
    const add = (input: Input, ...records: Sent[]): void =>
      input.add({ records: [waitingBatch(records.map((record, at) => recordOf(input.topic, record, at)))], highWatermark: 2 });
    add(first, ["k", { at: 1_500 }, 9_000]);
    add(second, ["k", "old", 1_000], ["k", "new", 2_000]);
    const inputs = [first, second].map((input) => ({ input, name: input.topic, isReadFirst: false, isInternal: false }));
    new RunningTask(task, inputs).processRecords(10, Infinity);
    expect(program.outbox.take().map(({ value }) => String(value))).toEqual([expect.stringContaining("old")]);
  });
});

test("a record whose time is not a number is dropped and does not hold up the next ones", () => {
  const program = tasksOf(stream("s", json<{ at: number }>(), { time: ({ at }) => at }).to("out"));
  const [task] = program.tasks;
  if (!task) throw new Error("one task");
  const input = new Input({ topic: "s", partition: 0 }, 0, 2);
  const records = [{ text: "no time" }, { at: 5 }].map((value, at) => recordOf("s", ["k", value, 1_000], at));
  input.add({ records: [waitingBatch(records)], highWatermark: 2 });
  const running = new RunningTask(task, [{ input, name: "s", isReadFirst: false, isInternal: false }]);
  expect(running.nextMs).toBeLessThan(Infinity);
  running.processRecords(10, Infinity);
  expect([program.outbox.take().length, program.dropped]).toEqual([1, ["no time"]]);
});

describe("a record that fails", () => {
  const bad = (value: number): number => {
    if (value === 1) throw new Error("bad");
    return value;
  };

  test("leaves no output and no changes in other branches, asynchronous ones included", async () => {
    const input = stream("in", numbers);
    const program = [input.mapAsync((value) => Promise.resolve(value)).to("async"), input.map(bad).to("sync")];
    expect(await tasksOf(program, { skip: true }).send("in", ["k", 1, 0])).toEqual([]);
  });

  test("after an asynchronous call undoes its earlier changes", async () => {
    const counts = stream("in", numbers)
      .mapAsync((value) => Promise.resolve(value))
      .group()
      .count();
    const tasks = tasksOf([counts.to("counts"), stream(counts).map(bad).to("out")], { skip: true });
    expect(await tasks.send("in", ["k", 5, 0])).toEqual([]);
    expect(tasks.dropped).toEqual(["failed"]);
  });

  test("is the one in the error, also after two asynchronous calls", async () => {
    const called = stream("in", numbers).mapAsync((value) => Promise.resolve(value));
    const tasks = tasksOf(called.mapAsync(async (value) => bad(await Promise.resolve(value))).to("out"), { skip: true });
    expect(await tasks.send("in", ["a", 1, 0], ["b", 2, 0])).toEqual([["b", 2]]);
    expect(tasks.failed).toEqual(["1"]);
  });

  test("counts as dropped, and so does an alarm that fails", async () => {
    const program = stream("s", numbers).process<number, number>({
      name: "woken",
      each: (_, moment) => moment.wakeAt(moment.timestamp + 1),
      wake: () => void bad(1),
    });
    const tasks = tasksOf(program.to("out"), { skip: true });
    await tasks.send("s", ["k", 1, 0], ["x", 1, 10]);
    expect(tasks.dropped).toEqual(["failed"]);
  });
});

describe("state", () => {
  test("has values that were modified in place, even after a restart", async () => {
    const lists = stream("s", numbers).process<number[], number>({
      name: "lists",
      each(value, moment) {
        moment.state ??= [];
        moment.state.push(value);
        moment.emit(moment.state.length);
      },
    });
    const state = new MemoryState();
    const results: unknown[] = [];
    for (let restart = 0; restart < 2; restart++) {
      const tasks = tasksOf(lists.to("out"), { state });
      for (let record = 0; record < 2; record++) results.push(...(await tasks.send("s", ["k", 1, 0])));
    }
    expect(results).toEqual([1, 2, 3, 4].map((length) => ["k", length]));
  });

  test("keeps records to join as long as a match can arrive, also in later transactions", async () => {
    const [left, right] = [stream("l", numbers), stream("r", numbers)];
    const program = testProgram(left.join(right, (one, other) => [one, other], { within: "10s", grace: 0 }).to("out"));
    await program.send(left, 1, { key: "k", timestamp: 4_000 });
    await program.send(left, 9, { key: "other", timestamp: 15_000 });
    await program.send(right, 2, { key: "k", timestamp: 6_000 });
    expect(program.received("out")).toMatchObject([{ value: [1, 2] }]);
  });

  test("stores many records of one key for a join in several entries", async () => {
    const [left, right] = [stream("l", string()), stream("r", string())];
    const program = tasksOf(left.join(right, () => 1, { within: "1m", grace: 0 }).to("out"));
    const large = "x".repeat(20_000);
    for (let at = 0; at < 40; at++) for (const task of program.tasks) task.process("l", recordOf("l", ["k", large, at]));
    const sizes = program.tasks.flatMap((task) => task.changes().flatMap(({ writes }) => writes.map(({ value }) => value?.length ?? 0)));
    expect(Math.max(...sizes)).toBeLessThan(200_000);
    expect(await program.send("r", ["k", "match", 50])).toHaveLength(40);
  });

  test("emits the deletion of a value, also in a join of two tables with a common topic", async () => {
    const values = table("t", numbers);
    const program = testProgram(
      values
        .join(
          values.map((value) => 10 * value),
          (one, ten) => one + ten,
        )
        .to("out"),
    );
    await program.send(values, 1, { key: "k" });
    await program.send(values, null, { key: "k" });
    expect(program.received("out").at(-1)).toMatchObject({ key: "k", value: null });
  });

  test("accepts a late record that belongs to an open session", async () => {
    const input = stream("s", numbers);
    const program = testProgram(
      input
        .group()
        .window(sessions("10s", { grace: 0 }))
        .count()
        .to("out"),
    );
    for (const [key, timestamp] of [
      ["k", 0],
      ["k", 8_000],
      ["x", 12_000],
      ["k", 1_000],
    ] as const)
      await program.send(input, 1, { key, timestamp });
    expect(program.dropped).toEqual({});
  });

  test("writes a key as its codec does, also when it has not changed", async () => {
    const longer = { ...string(), decode: (read: Uint8Array) => `${string().decode(read)}+` };
    const input = stream("s", numbers, { key: longer });
    const program = testProgram(input.map((value) => value).to("out"));
    await program.send(input, 1, { key: "k", timestamp: 0 });
    expect(program.received("out").map(({ key }) => key)).toEqual(["k++"]);
  });

  test("writes a lone surrogate in a window's key as U+FFFD", async () => {
    const input = stream("s", numbers);
    const program = testProgram(
      input
        .keyBy(() => "a\ud83d")
        .group()
        .window(tumbling("1m", { grace: 0 }))
        .count()
        .to("out"),
    );
    await program.send(input, 1, { key: "k", timestamp: 0 });
    expect(program.received("out").map(({ key }) => key)).toMatchObject([{ key: "a\ufffd" }]);
  });

  test("writes windows of different binary keys under different keys", async () => {
    const input = stream("s", numbers, { key: bytes() });
    const program = testProgram(
      input
        .group()
        .window(tumbling("1m", { grace: 0 }))
        .count()
        .to("out"),
    );
    for (const byte of [0x80, 0x81]) await program.send(input, 1, { key: Buffer.from([byte]), timestamp: 0 });
    expect(new Set(program.received("out").map(({ key }) => JSON.stringify(key))).size).toBe(2);
  });
});

describe("an alarm that fails and is skipped", () => {
  const program = stream("in", numbers)
    .process<number, string>({
      name: "bills",
      each(value, moment) {
        moment.state = (moment.state ?? 0) + value;
        moment.wakeAt(moment.timestamp + 10);
      },
      wake(moment) {
        moment.emit(`${moment.state} at ${moment.timestamp}`);
        moment.state = 0;
        if (moment.timestamp === 110) throw new Error("no bill");
      },
    })
    .to("out");
  const records: Sent[] = [
    ["k", 1, 100],
    ["other", 0, 195],
    ["k", 2, 200],
    ["k", 4, 300],
  ];

  test.for([1, 2, 4])("is undone, and its key's later records and alarms run, with %i records per transaction", async (size) => {
    const tasks = tasksOf(program, { skip: true });
    const written: unknown[] = [];
    for (let at = 0; at < records.length; at += size) written.push(...(await tasks.send("in", ...records.slice(at, at + size))));
    expect(written).toEqual([
      ["k", "3 at 210"],
      ["other", "0 at 205"],
    ]);
    expect([tasks.dropped, tasks.failed]).toEqual([["failed"], []]);
  });
});
