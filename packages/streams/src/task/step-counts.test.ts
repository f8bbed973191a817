import { json } from "@ottla/client";
import { expect, test } from "vitest";
import { planOf } from "../program/plan.ts";
import { stream } from "../dsl/stream.ts";
import { StepCounts } from "./step-counts.ts";
import { testTask } from "../testing/task.test.kit.ts";

test("each step counts what it passes on, and a record that fails counts for the step that has thrown", () => {
  const numbers = json<number>();
  const plan = planOf(
    stream("in", numbers)
      .filter((value) => value !== 1)
      .map((value) => {
        if (value === 2) throw new Error("two");
        return value;
      })
      .filter(() => true)
      .to("out"),
  );
  const counts = new StepCounts();
  const [stage] = plan.stages;
  if (stage === undefined) throw new Error("the program has no stage");
  const task = testTask({ stage, counts, topicNames: plan.topicNames, skipsFailed: true });
  const place = { topic: "in", partition: 0, leaderEpoch: 0, timestamp: 0, headers: [], key: null };
  for (const [offset, text] of ["1", "2", "3", "4", "no JSON"].entries())
    task.process("in", { ...place, offset, value: Buffer.from(text) });
  expect(stage.steps.map((step) => [step.kind, counts.of(step)])).toEqual([
    ["stream", { records: 4, dropped: { failed: 1 } }],
    ["filter", { records: 3, dropped: {} }],
    ["map", { records: 2, dropped: { failed: 1 } }],
    ["filter", { records: 2, dropped: {} }],
    ["to", { records: 2, dropped: {} }],
  ]);
});
