import { type Consumer, json, type Ottla } from "@ottla/client";
import { memoryHost, silentLogger } from "@ottla/host";
import { traitsOf } from "@ottla/client/internal";
import { expect, test } from "vitest";
import { planOf } from "../program/plan.ts";
import { stream } from "../dsl/stream.ts";
import { Assignments } from "./assignments.ts";
import type { Input } from "../task/input.ts";
import type { TopicLayout } from "../topics/layout.ts";
import type { PausedInputs } from "./paused-inputs.ts";
import type { Task } from "../task/task.ts";
import { Tasks } from "./tasks.ts";

test("a task's state is restored only once its committed offset is known, which waits for the previous owner's transaction", async () => {
  const [stage] = planOf(stream("clicks", json()).to("out")).stages;
  if (stage === undefined) throw new Error("one stage");
  const inputs = new Map([["clicks", { stage, name: "clicks", partitions: 2, isInternal: false }]]);
  const layout = { inputs, traits: traitsOf("grpc") } as unknown as TopicLayout;
  const restored: number[] = [];
  const open = (_stage: Task["stage"], partition: number): Promise<Task> => {
    restored.push(partition);
    return Promise.resolve({ stage } as Task);
  };
  const tasks = new Tasks({ layout, open });
  /** Partition 0 begins at once; the consumer does not know yet where partition 1 does. */
  const positions = [3, -1];
  const consumer = {
    lag: () => Promise.resolve({ partitions: [] }),
    position: ({ partition }: { partition: number }) => Promise.resolve(positions[partition]),
  } as unknown as Consumer<unknown>;
  const { clock } = memoryHost();
  const assignments = new Assignments({
    ottla: { admin: () => ({ describeTopics: () => Promise.resolve([]) }) } as unknown as Ottla,
    clock,
    logger: silentLogger,
    id: "sums",
    layout,
    tasks,
    paused: {} as PausedInputs,
    consumer,
    signal: new AbortController().signal,
    skipOffsetGaps: async (input: Input) => void (input.position = await consumer.position(input)),
    finishTransaction: () => Promise.resolve(),
    fail: (error) => expect(error).toBe(null),
  });
  await assignments.assign([0, 1].map((partition) => ({ topic: "clicks", partition })));
  await clock.advance(10_000);
  expect(restored).toEqual([0]);
  positions[1] = 7;
  await clock.advance(1_000);
  expect(restored).toEqual([0, 1]);
  expect(tasks.all).toHaveLength(2);
});
