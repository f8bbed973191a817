import type { GroupMember } from "@ottla/client";
import { murmur2 } from "@ottla/protocol";
import type { Stage } from "../program/plan.ts";
import type { TopicLayout } from "./layout.ts";

/**
 * Identifies a task: a stage (sub-topology) and a partition number. The task processes that partition of each topic that the stage reads.
 */
export interface TaskId {
  readonly stage: Stage;
  readonly partition: number;
}

type Owner = Pick<GroupMember, "instanceId" | "assigned">;

interface OwnedTask extends TaskId {
  /** null while the task moves from one process to another. */
  owner: Owner | null;
}

/**
 * Chooses the tasks of which this process keeps standby copies. The choice is deterministic, so all processes compute the same placement
 * from the same group description.
 * @param me the instance id of this process
 * @param layout.inputs the topics that the program reads, each with its number of partitions and the stage that reads it
 * @param copies how many copies each task has
 * @param hasCopy whether this process already has a copy of a task. Such a copy is kept while the task has no owner
 */
export function chooseStandbys(
  me: string,
  members: readonly Owner[],
  { inputs }: Pick<TopicLayout, "inputs">,
  copies: number,
  hasCopy: (task: TaskId) => boolean,
): TaskId[] {
  const tasks = ownedTasks(members, inputs);
  const loads = new Map<Owner | null, number>();
  for (const { owner } of tasks) loads.set(owner, (loads.get(owner) ?? 0) + 1);
  return tasks.filter((task) => {
    const { stage, partition, owner } = task;
    if (stage.stores.length === 0) return false;
    if (owner === null) return hasCopy(task);
    // To balance the load, the group moves tasks to processes that have copies of them. So processes with at least two tasks fewer than the
    // owner get copies first.
    const hasFewerTasks = (member: Owner): boolean => (loads.get(member) ?? 0) + 2 <= (loads.get(owner) ?? 0);
    // Rendezvous hashing decides among the equally suitable members, so that few copies move when members join or leave.
    const hash = ({ instanceId }: Owner): number => murmur2(Buffer.from(`${instanceId} ${stage.stores[0]?.name} ${partition}`));
    return members
      .filter((member) => member !== owner)
      .sort((one, other) => Number(hasFewerTasks(other)) - Number(hasFewerTasks(one)) || hash(one) - hash(other))
      .slice(0, copies)
      .some(({ instanceId }) => instanceId === me);
  });
}

/** All tasks of a program, with the members of the group that run them. */
export function ownedTasks(members: readonly Owner[], inputs: TopicLayout["inputs"]): OwnedTask[] {
  const stages = new Map<Stage, OwnedTask[]>();
  for (const { stage, partitions } of inputs.values()) {
    const tasks = stages.get(stage) ?? [];
    stages.set(stage, tasks);
    while (tasks.length < partitions) tasks.push({ stage, partition: tasks.length, owner: null });
  }
  for (const member of members)
    for (const { topic, partition } of member.assigned) {
      const stage = inputs.get(topic)?.stage;
      const task = stage && stages.get(stage)?.[partition];
      if (task) task.owner = member;
    }
  return [...stages.values()].flat();
}
