import { expect, test } from "vitest";
import type { DamagedPartition, ReplicaLog } from "./damaged-partitions.ts";
import { nextStep, type Step } from "./next-step.ts";

type Gap = NonNullable<ReplicaLog["gaps"]>[number];
type Log = Omit<ReplicaLog, "nodeId">;

const logWith = (...gaps: Gap[]): Log => ({ gaps, damaged: gaps.filter(({ state }) => state !== "given-up") });
const gap = (state: Gap["state"], file: string | null = null, from = 5, until = 10): Gap => ({ from, until, state, file });

const intact = logWith();
const justFound = logWith(gap("damaged", "0.log"));
const lostWithFile = logWith(gap("lost", "0.log"));
const lost = logWith(gap("lost"));
const givenUp = logWith(gap("given-up", "0.log"));
const inDoubt = [{ producerId: 7, firstOffset: 3, lastOffset: 4 }];
const down = null;

/** A partition on the nodes 1, 2 and so on. Node 1 leads, and all replicas are in sync. */
function partitionWith(logs: readonly (Log | null)[], changes: Partial<DamagedPartition> = {}): DamagedPartition {
  const replicas = logs.map((_, at) => at + 1);
  const described = logs.flatMap((log, at) => (log === null ? [] : { ...log, nodeId: at + 1 }));
  const state = { leader: 1, replicas, inSyncReplicas: replicas, adding: [], removing: [] };
  return { topic: "orders", topicId: "id", partition: 0, ...state, logs: described, ...changes };
}

test.each<[string, DamagedPartition, Step]>([
  ["a node is down: start it", partitionWith([justFound, down, lost]), { kind: "start", nodeIds: [2] }],
  [
    "the damage was just found, and other replicas may still supply the records: wait",
    partitionWith([justFound, intact, intact]),
    { kind: "wait" },
  ],
  ["a replica is catching up: wait", partitionWith([lostWithFile, lost, intact], { inSyncReplicas: [1, 2] }), { kind: "wait" }],
  ["no leader is elected yet: wait", partitionWith([lostWithFile, lost], { leader: -1 }), { kind: "wait" }],
  ["a reassignment is running: wait", partitionWith([givenUp, lost], { removing: [2] }), { kind: "wait" }],
  ["the only replica is damaged: run ottla recover on its node", partitionWith([justFound]), { kind: "decide", nodeId: 1 }],
  [
    "no replica has the records: run ottla recover on the node that has the damaged file",
    partitionWith([lost, lost, lostWithFile]),
    { kind: "decide", nodeId: 3 },
  ],
  [
    "one node has two damaged ranges, and another has only one left: run ottla recover on the node with less damage",
    partitionWith([logWith(gap("lost", "0.log"), gap("lost", null, 20, 30)), lost]),
    { kind: "decide", nodeId: 2 },
  ],
  [
    "a follower is repaired: replace the damaged leader before the other damaged follower",
    partitionWith([lost, lost, intact]),
    { kind: "copy", sourceId: 3, nodeId: 1, withoutNode: [3, 2] },
  ],
  [
    "the leader is repaired, and the followers are damaged: replace a follower with a copy of the leader",
    partitionWith([givenUp, lost, lost]),
    { kind: "copy", sourceId: 1, nodeId: 2, withoutNode: [1, 3] },
  ],
  [
    "the preferred leader is damaged too: list the repaired replica first, so that it leads during the copy",
    partitionWith([lost, lost, givenUp], { leader: 2 }),
    { kind: "copy", sourceId: 3, nodeId: 2, withoutNode: [3, 1] },
  ],
  [
    "the follower lacks all offsets that were given up on the leader, in two adjacent ranges: replace the follower",
    partitionWith([givenUp, logWith(gap("given-up", null, 5, 7), gap("lost", null, 7, 10))]),
    { kind: "copy", sourceId: 1, nodeId: 2, withoutNode: [1] },
  ],
  [
    "the follower has a record that was given up on the leader: let the operator choose whether to replace the follower",
    partitionWith([logWith(gap("given-up", "0.log", 5, 11)), lost]),
    { kind: "repeat", sourceId: 1, nodeId: 2, withoutNode: [1] },
  ],
  ["damage and a transaction in doubt: the damage comes first", partitionWith([{ ...justFound, inDoubt }]), { kind: "decide", nodeId: 1 }],
  [
    "only a transaction is in doubt: resolve it",
    partitionWith([{ ...givenUp, inDoubt }, down]),
    { kind: "resolve", firstOffset: 3, lastOffset: 4 },
  ],
])("%s", (_, partition, step) => {
  expect(nextStep(partition, [])).toEqual(step);
});

test("if a replica's node is being drained, cancel the drain first, because the repair cannot add a replica to that node", () => {
  expect(nextStep(partitionWith([givenUp, lost, lost]), [2])).toEqual({ kind: "cancel-drain", nodeId: 2 });
});

test("while other replicas may still supply the damaged records, wait, even if a replica's node is being drained", () => {
  expect(nextStep(partitionWith([justFound, intact, intact]), [2])).toEqual({ kind: "wait" });
});
