import type { TopicPartition } from "@ottla/client";
import { type Input, partitionName } from "../task/input.ts";
import type { RunningTask } from "../task/running-task.ts";
import type { StoreRestorer } from "./store-restorer.ts";
import type { Tasks } from "./tasks.ts";

/** An input partition with records that are not processed and committed. */
export interface PendingInput extends TopicPartition {
  /** Changes whenever its task makes progress; null if the task has made none in this session. */
  readonly progress: string | null;
  /** What the task waits for, if it makes no progress. */
  readonly reason: string;
  /** Whether the records that the task waits for are on their way. That is no stall, however slow the link is. */
  readonly isReceiving?: boolean;
}

/** The inputs of a session that have records to process. */
export function pendingInputs(
  tasks: Pick<Tasks, "all" | "inputs">,
  restoring: readonly StoreRestorer[],
  consumer: { isReceiving(partition: TopicPartition): boolean },
): PendingInput[] {
  const running = new Map(tasks.all.flatMap((task) => task.inputs.map(({ input }) => [input, task] as const)));
  const ofAllTasks = committedOffsets([...running.keys()]);
  return tasks.inputs.flatMap((input): PendingInput | [] => {
    const { topic, partition } = input;
    const task = running.get(input);
    if (task === undefined) return input.position < 0 || hasUnread(input) ? { topic, partition, ...ofUnopenedTask(restoring) } : [];
    const isUncommitted = task.recordCount > task.committedCount && input.position !== input.committed;
    if (!isUncommitted && !hasUnread(input)) return [];
    const reason = waitOf(task);
    if (reason !== null) {
      const isReceiving = task.laggingInputs.some((lagging) => consumer.isReceiving(lagging));
      const upstream = task.waitingInputs.map((each) => each.input.upstreamProgress);
      const own = committedOffsets(task.inputs.map((each) => each.input));
      return { topic, partition, progress: upstream.length === 0 ? own : `${own} after ${upstream.join()}`, reason, isReceiving };
    }
    // Records are processed in the order of their times, so a task may wait for its turn while others make progress.
    const uncommitted =
      "the transaction does not end; it waits for a call of mapAsync, a topic that accepts no records, or its coordinator";
    return { topic, partition, progress: ofAllTasks, reason: uncommitted };
  });
}

function hasUnread(input: Input): boolean {
  return !input.isEmpty || input.isPreparing || input.position < input.endOffset;
}

function committedOffsets(inputs: readonly Input[]): string | null {
  return inputs.some(({ committed }) => committed >= 0)
    ? inputs.map(({ committed, sortingMetadata }) => `${committed}${sortingMetadata ?? ""}`).join()
    : null;
}

/** Only a few tasks are restored at a time, so the others count each restore as progress. */
function ofUnopenedTask(restoring: readonly StoreRestorer[]): Pick<PendingInput, "progress" | "reason" | "isReceiving"> {
  if (restoring.length === 0)
    return {
      progress: null,
      reason: "the task cannot start; it waits for a global table, or for the open transaction of its previous owner",
    };
  const stores = Array.from(new Set(restoring.map(({ part }) => `"${part.store}"`))).join(", ");
  return {
    progress: `restored ${restoring.map(({ offset }) => offset).join()}`,
    reason: `the restore of ${stores} gets no records; a changelog has no leader, or an open transaction`,
    isReceiving: restoring.some((copy) => copy.isReceiving()),
  };
}

/** Why a task cannot process its next record; null if it can. */
function waitOf({ laggingInputs: [lagging], waitingInputs: [waiting], isAhead }: RunningTask): string | null {
  if (isAhead) return "the task is far ahead of another one, and waits for it; check the lag and the logs of the other processes";
  if (lagging === undefined)
    return waiting === undefined
      ? null
      : `the next record of ${partitionName(waiting.input)} waits until earlier records have reached its join through a repartition topic; check the lag and the logs of all processes`;
  const name = partitionName(lagging);
  if (lagging.isPreparing) return `the next record of ${name} waits for its schema from the registry`;
  return `the records of ${name} do not arrive; it has no leader, or an open transaction`;
}
