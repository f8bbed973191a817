/** A group member, as the input of {@link assignTasks}. `T` identifies a topic: its id or its name. */
export interface TaskAssignee<T> {
  readonly id: string;
  /** The subscribed topics. */
  readonly topics: ReadonlySet<T>;
  /** The member's target assignment before this run of the assignor. */
  readonly currentTarget: { has(topic: T, partition: number): boolean };
  /** The tasks of a member that is a process of a stream program; null for other members. */
  readonly tasks: MemberTasks<T> | null;
}

export interface MemberTasks<T> {
  /** A stage is a set of co-partitioned topics that the program reads together. */
  readonly stages: readonly {
    /** Partitions with equal numbers of these topics go to the same member. */
    readonly topics: readonly T[];
    /** The partition numbers that the member could take over at once, because it has their state. */
    readonly prepared: ReadonlySet<number>;
  }[];
  /**
   * Whether the member keeps standby copies of other members' state. Such a member takes a partition over from another only once it is
   * `prepared`.
   */
  readonly keepsCopies: boolean;
}

/** Co-partitioned topics that a stream program reads together: their partitions with the same number must go to the same member. */
type Stage<T> = ReadonlySet<T>;

/** The partitions with the same number in all topics of a stage. One member gets them all. */
interface Task<T> {
  readonly stage: Stage<T>;
  /** The topics of the stage that have a partition with this number. */
  readonly topics: readonly T[];
  readonly partition: number;
}

/** A member with the tasks assigned to it so far. */
class Allocation<T> {
  readonly member: TaskAssignee<T>;
  readonly assigned = new Set<Task<T>>();
  readonly #counts = new Map<Stage<T>, number>();

  constructor(member: TaskAssignee<T>) {
    this.member = member;
  }

  get size(): number {
    return this.assigned.size;
  }

  countOf(stage: Stage<T>): number {
    return this.#counts.get(stage) ?? 0;
  }

  add(task: Task<T>): void {
    this.assigned.add(task);
    this.#counts.set(task.stage, this.countOf(task.stage) + 1);
  }

  delete(task: Task<T>): void {
    this.assigned.delete(task);
    this.#counts.set(task.stage, this.countOf(task.stage) - 1);
  }
}

/**
 * The assignor for stateful stream programs. As far as possible, it gives all members the same number of tasks, and some of each stage.
 * 1. Each task stays with its owner.
 * 2. A task without an owner goes to the least loaded member, preferably one that is "prepared": it has a ready copy of the task's state.
 * 3. Tasks move until the counts are balanced. A member that keeps standby copies of state (`keepsCopies`) takes over a task only once it
 *    is prepared for it, because the task would stall until then.
 * @returns the partitions of each member, by its id
 */
export function assignTasks<T>(
  members: readonly TaskAssignee<T>[],
  partitionCounts: ReadonlyMap<T, number>,
): Map<string, [topic: T, partition: number][]> {
  const allocations = members.map((member) => new Allocation(member));
  const candidates = new Map(tasksOf(members, partitionCounts).map((task) => [task, mostSubscribed(allocations, task)]));
  for (const [task, eligible] of keepCurrentOwners(candidates)) {
    const prepared = eligible.filter((allocation) => isPrepared(allocation, task));
    leastLoaded(prepared.length > 0 ? prepared : eligible, task)?.add(task);
  }
  const mayGet = (allocation: Allocation<T>, task: Task<T>): boolean =>
    allocation.member.tasks?.keepsCopies !== true || isPrepared(allocation, task);
  const receivers = sharingLists((task: Task<T>) => candidates.get(task)?.filter((allocation) => mayGet(allocation, task)) ?? []);
  // Balances the counts: one task moves at a time, until none can go to a member that has at least two fewer.
  for (let moved = true; moved;) {
    const fewest = Math.min(...allocations.map(({ size }) => size));
    moved = allocations.some((allocation) => allocation.size >= fewest + 2 && moveOneTask(allocation, receivers));
  }
  return new Map(allocations.map(({ member, assigned }) => [member.id, partitionsOf(member, assigned)]));
}

/** Remembers the receivers of each task. Successive tasks of a stage that have the same receivers get the same array. */
function sharingLists<T>(receiversOf: (task: Task<T>) => readonly Allocation<T>[]): (task: Task<T>) => readonly Allocation<T>[] {
  const byTask = new Map<Task<T>, readonly Allocation<T>[]>();
  const lastOfStage = new Map<Stage<T>, readonly Allocation<T>[]>();
  return (task) => {
    const known = byTask.get(task);
    if (known !== undefined) return known;
    const [found, last] = [receiversOf(task), lastOfStage.get(task.stage)];
    const list = last?.length === found.length && last.every((allocation, at) => allocation === found[at]) ? last : found;
    lastOfStage.set(task.stage, list);
    byTask.set(task, list);
    return list;
  };
}

/** Leaves each task with its current owner.
 * @returns the tasks without an owner, each with the members that could get it */
function keepCurrentOwners<T>(candidates: ReadonlyMap<Task<T>, readonly Allocation<T>[]>): [Task<T>, readonly Allocation<T>[]][] {
  const free: [Task<T>, readonly Allocation<T>[]][] = [];
  for (const [task, eligible] of candidates) {
    const owner = eligible.find(({ member }) => task.topics.some((topic) => member.currentTarget.has(topic, task.partition)));
    if (owner === undefined) free.push([task, eligible]);
    else owner.add(task);
  }
  return free;
}

/** Whether the member has a ready copy of the task's state. */
function isPrepared<T>({ member }: Allocation<T>, { topics: [first], partition }: Task<T>): boolean {
  return (
    member.tasks?.stages.some(({ topics, prepared }) => first !== undefined && topics.includes(first) && prepared.has(partition)) === true
  );
}

/** Makes one task for each partition number of each stage. Stages that share a topic are merged. If a member runs no stream program, all
 * the topics that it subscribes to form one stage. */
function tasksOf<T>(members: readonly TaskAssignee<T>[], partitionCounts: ReadonlyMap<T, number>): Task<T>[] {
  const stageByTopic = new Map<T, Set<T>>(Array.from(partitionCounts.keys(), (id) => [id, new Set([id])]));
  for (const { topics: subscribed, tasks } of members)
    for (const [first, ...others] of tasks?.stages.map((stage) => stage.topics) ?? [[...subscribed]])
      for (const other of others) mergeStages(stageByTopic, first, other);
  return [...new Set(stageByTopic.values())].flatMap((stage) =>
    Array.from({ length: Math.max(...Array.from(stage, (id) => partitionCounts.get(id) ?? 0)) }, (_, partition) => ({
      stage,
      topics: [...stage].filter((id) => partition < (partitionCounts.get(id) ?? 0)),
      partition,
    })),
  );
}

function mergeStages<T>(stageByTopic: Map<T, Set<T>>, one: T | undefined, other: T): void {
  const [into, from] = [one === undefined ? undefined : stageByTopic.get(one), stageByTopic.get(other)];
  if (into === undefined || from === undefined || into === from) return;
  for (const id of from) {
    into.add(id);
    stageByTopic.set(id, into);
  }
}

/**
 * The members that subscribe to all topics of the task. While a new version of a program is rolled out, there may be no such member. Then
 * it returns the members that subscribe to the largest number of those topics, at least one topic.
 */
function mostSubscribed<T>(allocations: readonly Allocation<T>[], { topics }: Task<T>): Allocation<T>[] {
  const countOf = ({ member }: Allocation<T>): number => topics.filter((id) => member.topics.has(id)).length;
  const most = Math.max(1, ...allocations.map(countOf));
  return allocations.filter((allocation) => countOf(allocation) === most);
}

/** The member with the fewest tasks; among equals the one with the fewest of the same stage. */
function leastLoaded<T>(allocations: readonly Allocation<T>[], { stage }: Task<T>): Allocation<T> | undefined {
  let best: Allocation<T> | undefined;
  for (const allocation of allocations) {
    const difference = best === undefined ? -1 : allocation.size - best.size || allocation.countOf(stage) - best.countOf(stage);
    if (difference < 0) best = allocation;
  }
  return best;
}

/**
 * Moves one task from `from` to a member that has at least two fewer. It prefers the stage in which `from` has the most tasks compared with
 * the receiver.
 * @returns false if no task can move
 */
function moveOneTask<T>(from: Allocation<T>, receiversOf: (task: Task<T>) => readonly Allocation<T>[]): boolean {
  let best: { readonly task: Task<T>; readonly to: Allocation<T>; readonly gap: number } | undefined;
  const tried = new Set<readonly Allocation<T>[]>();
  for (const task of from.assigned) {
    const receivers = receiversOf(task);
    // An earlier task of this stage with the same receivers is as good.
    if (tried.has(receivers)) continue;
    tried.add(receivers);
    const to = leastLoaded(receivers, task);
    if (to === undefined || to.size + 2 > from.size) continue;
    const gap = from.countOf(task.stage) - to.countOf(task.stage);
    if (best === undefined || gap > best.gap) best = { task, to, gap };
  }
  if (best === undefined) return false;
  from.delete(best.task);
  best.to.add(best.task);
  return true;
}

function partitionsOf<T>({ topics: subscribed }: TaskAssignee<T>, tasks: ReadonlySet<Task<T>>): [T, number][] {
  return [...tasks].flatMap(({ topics, partition }) => topics.filter((id) => subscribed.has(id)).map((id): [T, number] => [id, partition]));
}
