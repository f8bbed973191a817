import { type Consumer, json } from "@ottla/client";
import { expect, test } from "vitest";
import { planOf } from "../program/plan.ts";
import { stream } from "../dsl/stream.ts";
import type { TopicLayout } from "../topics/layout.ts";
import type { Task } from "../task/task.ts";
import { Tasks } from "./tasks.ts";

test("a partition that is revoked and assigned again while its state is being restored gets one task, even if the first restoration fails", async () => {
  const plan = planOf(stream("clicks", json()).to("out"));
  const [stage] = plan.stages;
  if (stage === undefined) throw new Error("one stage");
  const layout = { inputs: new Map([["clicks", { stage, name: "clicks", partitions: 1, isInternal: false }]]) } as unknown as TopicLayout;
  const restorations: { done(task: Task): void; fail(error: Error): void }[] = [];
  const tasks = new Tasks({ layout, open: () => new Promise((done, fail) => restorations.push({ done, fail })) });
  const consumer = { lag: () => Promise.resolve({ partitions: [] }), position: () => Promise.resolve(0) } as unknown as Consumer<unknown>;
  const partitions = [{ topic: "clicks", partition: 0 }];
  const first = tasks.open(await tasks.assign(partitions, consumer));
  tasks.revoke(partitions);
  const second = tasks.open(await tasks.assign(partitions, consumer));
  restorations[0]?.fail(new Error("another copy has begun"));
  await first;
  expect(tasks.all).toEqual([]);
  restorations[1]?.done({ stage } as Task);
  await second;
  expect(tasks.all).toHaveLength(1);
});
