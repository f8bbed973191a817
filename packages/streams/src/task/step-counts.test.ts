import { json } from "@ottla/client";
import { nodeHost } from "@ottla/host";
import { expect, test } from "vitest";
import { planOf } from "../program/plan.ts";
import { stream } from "../dsl/stream.ts";
import { GlobalValues } from "../program/global-values.ts";
import { MemoryState } from "../state/memory-state.ts";
import { Outbox } from "./outbox.ts";
import { StepCounts } from "./step-counts.ts";
import { Task } from "./task.ts";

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
  const state = new MemoryState();
  const [stage] = plan.stages;
  if (stage === undefined) throw new Error("the program has no stage");
  const task = new Task({
    ...{
      stage,
      counts,
      topicNames: plan.topicNames,
      partition: 0,
      clock: nodeHost().clock,
      globals: new GlobalValues(),
      outbox: new Outbox(),
    },
    skipsFailed: true,
    committedEntries: (store) => state.committedEntries({ store, partition: 0 }),
    onDropped: () => {},
    onFailed: () => true,
  });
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
