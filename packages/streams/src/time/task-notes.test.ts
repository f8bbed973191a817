import { json } from "@ottla/client";
import { expect, test } from "vitest";
import { heldTopics } from "../program/held-topics.ts";
import { planOf, type Program } from "../program/plan.ts";
import { stream } from "../dsl/stream.ts";
import { tumbling } from "../program/windows.ts";
import { Input } from "../task/input.ts";
import { RunningTask } from "../task/running-task.ts";
import { waitingBatch } from "../testing/waiting-batch.test.kit.ts";
import { noteOf, sourceOf, type TaskNote } from "./task-notes.ts";
import { timeLimitsOf } from "./time-limits.ts";
import { HeldTopicWriters } from "./writers.ts";
import { testTask } from "../testing/task.test.kit.ts";

const orders = stream("orders", json<number>());
const byCountry = orders.keyBy(String).group();
const windows = (emit: "on-close" | "on-update") => tumbling("1m", { grace: 0, emit });

/** The writers of a program that reads `orders`, which has two partitions. Its internal topics have one. */
function writersOf(program: Program) {
  const plan = planOf(program);
  const inputs = plan.stages.flatMap((stage) =>
    Array.from(
      stage.sourceSteps.keys(),
      (name) => [name, { stage, name, partitions: name === "orders" ? 2 : 1, isInternal: name !== "orders" }] as const,
    ),
  );
  return new HeldTopicWriters(plan, { inputs: new Map(inputs) });
}

const counts = byCountry.window(windows("on-update")).count({ name: "by-country" });
const writers = writersOf(stream(counts).keyBy(String).group().window(windows("on-update")).count({ name: "total" }));
const [first, second] = ["by-country-input", "total-input"];
const working = (watermarkMs: number): TaskNote => ({ watermarkMs, ends: null });
const done = (watermarkMs: number, ends: Readonly<Record<string, number>>): TaskNote => ({ watermarkMs, ends });

function known(notes: Readonly<Record<string, TaskNote>>, ends: Readonly<Record<string, number>> = {}, stopped: readonly string[] = []) {
  return { notes: new Map(Object.entries(notes)), endOffsets: new Map(Object.entries(ends)), stopped: new Set(stopped) };
}

const until = (watermarkMs: number) => ({ isDone: false, watermarkMs });

test("a stage is complete up to the time of its slowest task", () => {
  expect(timeLimitsOf(writers, known({ "orders/0": working(5_000), "orders/1": working(2_000) })).topics.get(first)!).toEqual(until(2_000));
});

test("a task that has not published its progress holds back stream time, unless it cannot run", () => {
  const notes = { "orders/0": working(5_000) };
  expect(timeLimitsOf(writers, known(notes)).topics.get(first)!).toEqual(until(0));
  expect(timeLimitsOf(writers, known(notes, {}, ["orders/1"])).topics.get(first)!).toEqual(until(5_000));
});

test("a task that has read its whole partition is waited for again once that has more records", () => {
  const notes = { "orders/0": working(5_000), "orders/1": done(2_000, { "orders-1": 10 }) };
  expect(timeLimitsOf(writers, known(notes, { "orders-1": 10 })).topics.get(first)!).toEqual(until(5_000));
  expect(timeLimitsOf(writers, known(notes, { "orders-1": 11 })).topics.get(first)!).toEqual(until(2_000));
});

test("a task that waits for a slower stage is not done, although it has read all of its input", () => {
  const idle = { "by-country-input/0": done(3_000, { "by-country-input-0": 7 }), "orders/0": done(3_000, { "orders-0": 4 }) };
  const ends = { "by-country-input-0": 7, "orders-0": 4, "orders-1": 10 };
  expect(timeLimitsOf(writers, known({ ...idle, "orders/1": done(2_000, { "orders-1": 10 }) }, ends)).topics.get(second)!).toEqual({
    isDone: true,
    watermarkMs: 3_000,
  });
  expect(timeLimitsOf(writers, known({ ...idle, "orders/1": working(2_000) }, ends)).topics.get(second)!).toEqual(until(3_000));
});

test("a task is not done while it has results of windows to emit that closed with the last record", () => {
  const ends = { "by-country-input-0": 7, "orders-0": 4, "orders-1": 10 };
  const sources = { "orders/0": done(3_000, { "orders-0": 4 }), "orders/1": done(4_000, { "orders-1": 10 }) };
  expect(
    timeLimitsOf(writers, known({ ...sources, "by-country-input/0": done(3_999, { "by-country-input-0": 7 }) }, ends)).topics.get(second)!,
  ).toEqual(until(3_999));
  expect(
    timeLimitsOf(writers, known({ ...sources, "by-country-input/0": done(4_000, { "by-country-input-0": 7 }) }, ends)).topics.get(second)!
      .isDone,
  ).toBe(true);
});

test("a task with pending window results holds back stream time even at the end of its partition", () => {
  const perShop = orders.group().window(windows("on-close")).count({ name: "per-shop" });
  const holding = writersOf(stream(perShop).keyBy(String).group().window(windows("on-update")).count({ name: "total" }));
  const ends = { "orders-0": 4, "orders-1": 10 };
  const [quiet, busy] = [done(2_000, { "orders-0": 4 }), done(90_000, { "orders-1": 10 })];
  const current = known({ "orders/0": { ...quiet, source: sourceOf(quiet) }, "orders/1": { ...busy, source: sourceOf(busy) } }, ends);
  expect(timeLimitsOf(holding, current).topics.get(second)!).toEqual(until(2_000));
  expect(timeLimitsOf(holding, current).following.get(holding.writerOf(second)!)?.followedMs).toBe(90_000);
});

/** The task of a stage that has read `records` of its only topic and worked on some of them. */
async function taskOf(program: Program, topic: string, records: readonly number[], worked: number) {
  const plan = planOf(program);
  const held = new Set(heldTopics(plan).keys());
  const stage = plan.stages.find(({ sourceSteps }) => sourceSteps.has(topic))!;
  const task = testTask({ stage, topicNames: plan.topicNames, heldTopics: held });
  const input = new Input({ topic, partition: 0 }, 0, 0);
  const running = new RunningTask(task, [{ input, name: topic, isReadFirst: false, isInternal: held.has(topic) }]);
  const batch = records.map((timestamp, offset) => ({
    topic,
    partition: 0,
    offset,
    timestamp,
    leaderEpoch: 0,
    headers: [],
    key: Buffer.from("k"),
    value: Buffer.from("1"),
  }));
  input.add({ records: [waitingBatch(batch)], highWatermark: records.length });
  running.processRecords(worked, Infinity);
  await task.runDueWork();
  return { task, note: () => noteOf(running, []) };
}

test("a task that has read everything is done only after it has emitted the windows that close with the last record", async () => {
  const perMinute = stream("in", json<number>())
    .keyBy(String)
    .group()
    .window(tumbling("1m", { grace: 0, emit: "on-close" }))
    .count({ name: "counts" });
  const perHour = stream(perMinute)
    .keyBy(String)
    .group()
    .window(tumbling("1h", { grace: 0 }))
    .count();
  const { task, note } = await taskOf(perHour.to("out"), "counts-input", [10_000, 90_000], 2);
  expect(note().ends).toBeNull();
  task.time.raiseWatermark("counts-input", task.time.latestMsOfReaders("counts-input"));
  expect(note()).toEqual({ watermarkMs: 0, ends: null });
  await task.runDueWork();
  expect(note().ends).toEqual({ "counts-input-0": 2 });
});
