import { nodeHost } from "@ottla/host";
import { GlobalValues } from "../program/global-values.ts";
import { MemoryState } from "../state/memory-state.ts";
import { Outbox } from "../task/outbox.ts";
import { Task, type TaskOptions } from "../task/task.ts";

/** A task with defaults for all that a test does not care about. */
export function testTask(options: Pick<TaskOptions, "stage" | "topicNames"> & Partial<TaskOptions>, state = new MemoryState()): Task {
  const { partition = 0, skipsFailed = false, clock = nodeHost().clock } = options;
  return new Task({
    partition,
    skipsFailed,
    clock,
    globals: new GlobalValues(),
    outbox: new Outbox(),
    committedEntries: (store) => state.committedEntries({ store, partition }),
    onDropped: () => {},
    onFailed: () => skipsFailed,
    ...options,
  });
}
