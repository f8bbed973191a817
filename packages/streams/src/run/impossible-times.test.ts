import { type ConsumerRecord, json } from "@ottla/client";
import { nodeHost } from "@ottla/host";
import { expect, test } from "vitest";
import { planOf, type Stage } from "../program/plan.ts";
import { type Stream, stream } from "../dsl/stream.ts";
import { sessions, tumbling } from "../program/windows.ts";
import { GlobalValues } from "../program/global-values.ts";
import { MemoryState } from "../state/memory-state.ts";
import { deadLetter, fitDeadLetter } from "./dead-letter.ts";
import { ProcessError } from "../errors.ts";
import { Outbox } from "../task/outbox.ts";
import { Task } from "../task/task.ts";

const NANOSECONDS = 1_797_902_498_383_000_000;

function recordAt(timestamp: number, offset = 0): ConsumerRecord {
  return { topic: "in", partition: 0, offset, timestamp, leaderEpoch: 0, headers: [], key: Buffer.from("k"), value: Buffer.from("1") };
}

const steps: Record<string, (input: Stream<number>) => Stream<number, unknown>> = {
  "a window": (input) => stream(input.group().window(tumbling("1m")).count()),
  "a session window": (input) => stream(input.group().window(sessions("1m")).count()),
  "mapAsync and a window": (input) =>
    stream(
      input
        .mapAsync((value) => Promise.resolve(value))
        .group()
        .window(tumbling("1m"))
        .count(),
    ),
};

test.each(Object.entries(steps))("a timestamp in nanoseconds fails in %s, and later records are in time", async (_, apply) => {
  const { stages, topicNames } = planOf(apply(stream("in", json<number>())).to("out"));
  const [state, outbox, dropped] = [new MemoryState(), new Outbox(), [] as string[]];
  const task = new Task({
    stage: stages[0] as Stage,
    topicNames,
    partition: 0,
    clock: nodeHost().clock,
    globals: new GlobalValues(),
    outbox,
    skipsFailed: true,
    committedEntries: (store) => state.committedEntries({ store, partition: 0 }),
    onDropped: (why) => void dropped.push(why),
    onFailed: () => true,
  });
  for (const [offset, timestamp] of [1_000, NANOSECONDS, 2_000].entries()) {
    task.process("in", recordAt(timestamp, offset));
    await task.runDueWork();
  }
  expect(dropped).toEqual(["failed"]);
  expect(outbox.take().map(({ value }) => String(value))).toEqual(["1", "2"]);
});

test("the dead letter of a record with a timestamp in nanoseconds gets the current time", () => {
  const record = recordAt(NANOSECONDS);
  const letter = deadLetter("failed", record, new ProcessError(record, new Error("bad time")), "program");
  expect(fitDeadLetter(letter, record, 5_000, () => null).timestamp).toBe(5_000);
});
