// Plans a balance, as a pure function of where the replicas are and where they may go. Each move improves the first of these measures
// that it changes, so the plan ends, and a second plan is empty:
// 1. how many racks, and then how many machines, the replicas of the partition are on;
// 2. how evenly the replicas of its topic, and then those of all topics, are spread over the brokers;
// 3. the same for preferred leaders.
import { crowding, leastOf, type Site } from "./sites.ts";

/** The work between two pauses, which takes about 10 ms. A look at a partition costs `WORK_PER_PARTITION`, and 1 for each broker. */
const WORK_PER_SLICE = 200_000;
const WORK_PER_PARTITION = 10;

export interface PlacedPartition {
  /** The preferred leader comes first. */
  readonly replicas: readonly number[];
  /** A fixed partition counts towards the load of its brokers, but is not moved. */
  readonly isFixed: boolean;
}

/** Moves one replica to another broker, or makes another replica the preferred leader. A plan may move a partition more than once. */
export interface Move<Partition> {
  readonly partition: Partition;
  readonly from: readonly number[];
  readonly to: readonly number[];
}

/** Decides which brokers may get a new replica of a partition. */
export interface Admission<Partition> {
  /** Called only for a move that would improve the balance. */
  accepts(partition: Partition, nodeId: number): boolean;
  onPlanned(partition: Partition, nodeId: number): void;
}

/** A plan first moves replicas, and then the role of the preferred leader. */
type Role = "replica" | "leader";

interface Counts {
  /** In the topic that is being looked at. */
  inTopic: number;
  inCluster: number;
}

interface Broker extends Site, Readonly<Record<Role, Counts>> {}

interface Row<Partition> {
  readonly partition: Partition;
  readonly isMovable: boolean;
  readonly replicas: Broker[];
}

interface Step {
  readonly from: Broker;
  readonly to: Broker;
  /** Of two steps, the one with the lower weights is better. */
  readonly weights: readonly number[];
}

/** Whether a move between two brokers makes the counts more even. `mean` has the counts of the average broker. */
type Rule = (from: Counts, to: Counts, mean: Counts) => boolean;

const evensTopic = (from: Counts, to: Counts): boolean => from.inTopic - to.inTopic >= 2;
const evensCluster = (from: Counts, to: Counts): boolean => from.inTopic - to.inTopic === 1 && from.inCluster - to.inCluster >= 2;
const evensEither = (from: Counts, to: Counts): boolean => evensTopic(from, to) || evensCluster(from, to);

/**
 * The last rule alone would reach a balance. The others come first so that little is copied: they spread the topics, which must be done
 * anyway, and do not shuffle replicas among brokers that all have too many.
 */
const rules: readonly Rule[] = [
  (from, to, mean) => evensTopic(from, to) && from.inTopic > mean.inTopic && to.inTopic < mean.inTopic,
  (from, to, mean) => evensTopic(from, to) || (evensCluster(from, to) && from.inCluster > mean.inCluster && to.inCluster < mean.inCluster),
  evensEither,
];

/**
 * Returns the moves. In a large cluster it yields now and then, so that the caller can let the event loop turn.
 * @param sites the brokers that may have replicas. A partition with a replica on any other broker is not moved.
 * @param topics the partitions of each topic
 */
export function* planBalance<Partition extends PlacedPartition>(
  sites: readonly Site[],
  topics: readonly (readonly Partition[])[],
  admission: Admission<Partition>,
): Generator<void, Move<Partition>[]> {
  const none = (): Counts => ({ inTopic: 0, inCluster: 0 });
  const brokers = sites.map(({ nodeId, rack, machine }): Broker => ({ nodeId, rack, machine, replica: none(), leader: none() }));
  const byId = new Map(brokers.map((broker) => [broker.nodeId, broker]));
  const rowsByTopic = topics.map((partitions) =>
    partitions.map((partition): Row<Partition> => {
      const replicas = partition.replicas.map((nodeId) => byId.get(nodeId)).filter((broker) => broker !== undefined);
      return { partition, replicas, isMovable: !partition.isFixed && replicas.length === partition.replicas.length };
    }),
  );
  const clusterMeans = count(brokers, rowsByTopic.flat(), "inCluster");
  const moves: Move<Partition>[] = [];
  let work = 0;
  function* sweep(role: Role, rule: Rule): Generator<void, boolean> {
    const movesBefore = moves.length;
    for (const rows of rowsByTopic) {
      const mean = { inCluster: clusterMeans[role], inTopic: count(brokers, rows, "inTopic")[role] };
      for (const row of rows) {
        work += WORK_PER_PARTITION + brokers.length;
        if (work >= WORK_PER_SLICE) {
          work = 0;
          yield;
        }
        if (!row.isMovable) continue;
        const steps =
          role === "replica"
            ? replicaSteps(row.replicas, brokers, rule, mean).filter(({ to }) => admission.accepts(row.partition, to.nodeId))
            : leaderSteps(row.replicas, rule, mean);
        const best = leastOf(steps, ({ weights }) => weights);
        if (!best) continue;
        if (role === "replica") admission.onPlanned(row.partition, best.to.nodeId);
        moves.push(apply(row, best));
      }
    }
    return moves.length > movesBefore;
  }
  for (const role of ["replica", "leader"] as const) for (const rule of rules) while (yield* sweep(role, rule));
  return moves;
}

/** Sets one kind of count of all brokers, and returns the means. */
function count(brokers: readonly Broker[], rows: readonly Row<unknown>[], scope: keyof Counts): Record<Role, number> {
  let replicaCount = 0;
  for (const { replica, leader } of brokers) replica[scope] = leader[scope] = 0;
  for (const { replicas } of rows) {
    for (const { replica } of replicas) replica[scope]++;
    if (replicas[0]) replicas[0].leader[scope]++;
    replicaCount += replicas.length;
  }
  return { replica: replicaCount / brokers.length, leader: rows.length / brokers.length };
}

/** The moves of one replica of a partition that improve the balance. */
function replicaSteps(replicas: readonly Broker[], brokers: readonly Broker[], rule: Rule, mean: Counts): Step[] {
  const steps: Step[] = [];
  for (const from of replicas) {
    const crowded = crowding(from, replicas, from);
    for (const to of brokers) {
      const evens = rule(from.replica, to.replica, mean);
      if ((!evens && crowded === 0) || replicas.includes(to)) continue;
      const crowdingChange = crowding(to, replicas, from) - crowded;
      if (crowdingChange > 0 || (crowdingChange === 0 && !evens)) continue;
      // The new replica takes the position of the old one. Without this weight a new broker could lead most partitions for a while.
      const leaderWeight = from !== replicas[0] ? 0 : evensEither(from.leader, to.leader) ? -1 : 1;
      steps.push({ from, to, weights: [crowdingChange, leaderWeight, ...gaps(from.replica, to.replica)] });
    }
  }
  return steps;
}

/** The changes of the preferred leader of a partition that improve the balance. */
function leaderSteps(replicas: readonly Broker[], rule: Rule, mean: Counts): Step[] {
  const [from] = replicas;
  const steps: Step[] = [];
  for (const to of replicas)
    if (from && rule(from.leader, to.leader, mean)) steps.push({ from, to, weights: gaps(from.leader, to.leader) });
  return steps;
}

function gaps(from: Counts, to: Counts): number[] {
  return [to.inTopic - from.inTopic, to.inCluster - from.inCluster];
}

function apply<Partition>({ partition, replicas }: Row<Partition>, { from, to }: Step): Move<Partition> {
  const before = replicas.map(({ nodeId }) => nodeId);
  const position = replicas.indexOf(from);
  const formerPosition = replicas.indexOf(to);
  replicas[position] = to;
  // A new preferred leader has a replica already, and changes places with the former one.
  if (formerPosition >= 0) replicas[formerPosition] = from;
  else transfer(from.replica, to.replica);
  if (position === 0) transfer(from.leader, to.leader);
  return { partition, from: before, to: replicas.map(({ nodeId }) => nodeId) };
}

function transfer(from: Counts, to: Counts): void {
  from.inTopic--;
  from.inCluster--;
  to.inTopic++;
  to.inCluster++;
}
