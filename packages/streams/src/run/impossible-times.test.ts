import { type ConsumerRecord, json } from "@ottla/client";
import { expect, test } from "vitest";
import { planOf, type Stage } from "../program/plan.ts";
import { type Stream, stream } from "../dsl/stream.ts";
import { sessions, tumbling } from "../program/windows.ts";
import { deadLetter, fitDeadLetter } from "./dead-letter.ts";
import { ProcessError } from "../errors.ts";
import { Outbox } from "../task/outbox.ts";
import { testTask } from "../testing/task.test.kit.ts";

const NANOSECONDS = 1_797_902_498_383_000_000;

function recordAt(timestamp: number, offset = 0): ConsumerRecord {
  return { topic: "in", partition: 0, offset, timestamp, leaderEpoch: 0, headers: [], key: Buffer.from("k"), value: Buffer.from("1") };
}

const steps: Record<string, (input: Stream<number>) => Stream<number, unknown>> = {
  "a window": (input) =>
    stream(
      input
        .group()
        .window(tumbling("1m", { grace: 0 }))
        .count(),
    ),
  "a session window": (input) =>
    stream(
      input
        .group()
        .window(sessions("1m", { grace: 0 }))
        .count(),
    ),
  "mapAsync and a window": (input) =>
    stream(
      input
        .mapAsync((value) => Promise.resolve(value))
        .group()
        .window(tumbling("1m", { grace: 0 }))
        .count(),
    ),
};

test.each(Object.entries(steps))("a timestamp in nanoseconds fails in %s, and later records are in time", async (_, apply) => {
  const { stages, topicNames } = planOf(apply(stream("in", json<number>())).to("out"));
  const [outbox, dropped] = [new Outbox(), [] as string[]];
  const task = testTask({ stage: stages[0] as Stage, topicNames, outbox, skipsFailed: true, onDropped: (why) => void dropped.push(why) });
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
