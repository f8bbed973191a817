import { pb } from "@ottla/protocol";
import type { NodeConfig } from "@ottla/settings";
import { expect, test } from "vitest";
import { continueDrains } from "../brokers/drain-broker.ts";
import { fence, unfence } from "../brokers/fencing.ts";
import { demote } from "../brokers/demotion.ts";
import { registerBroker } from "../brokers/registration.ts";
import { Decisions, registration } from "../commands/decisions.test.kit.ts";
import { raiseMetadataVersion } from "../cluster/metadata-version.ts";
import { changePartition } from "../partitions/partition-change.ts";
import { Balancer } from "./balancer.ts";

const { RUNNING, FINISHED, CANCELLED } = pb.Balance_Phase;
const MB = 1_000_000;

/** Three brokers with the topic "t" of 8 partitions, each of which has 100 MB. */
class Cluster extends Decisions {
  readonly spareBytes = new Map<number, number>();
  readonly damaged = new Set<number>();
  readonly liveSinceMs = new Map<number, number>();
  readonly #balancer = new Balancer(this.environment, (nodeId) => this.liveSinceMs.get(nodeId) ?? 0);

  constructor(config: Partial<NodeConfig> = {}, level?: number) {
    super(config, level);
    for (const nodeId of [1, 2, 3]) this.broker(nodeId, nodeId);
    this.create({ name: "t", partitions: 8, replicationFactor: 3 });
  }

  get moving(): pb.PartitionRecord[] {
    return [...this.state.partitions.reassigning];
  }

  get counts(): number[] {
    return [...this.state.brokers.keys()].map((nodeId) => this.state.partitions.load(nodeId).replicas);
  }

  /** All brokers report their disks, and the controller does its periodic work. */
  step(): void {
    this.nowMs += 5000;
    for (const nodeId of this.state.brokers.keys()) {
      const logs = [...this.state.partitions.onBroker(nodeId)].filter(({ isr }) => isr.includes(nodeId));
      const largestLogs = logs.map(({ topicId, partition }) => ({ topicId, partition, sizeBytes: 100 * MB }));
      const spareBytes = this.spareBytes.get(nodeId) ?? 1_000_000 * MB;
      const hasDamage = this.damaged.has(nodeId);
      this.disks.add(nodeId, { spareBytes, limitBytes: 10 * MB, logBytes: logs.length * 100 * MB, largestLogs, hasDamage }, this.nowMs);
    }
    this.entry((entry) => {
      continueDrains(entry, this.environment);
      this.#balancer.step(entry, this.nowMs);
    });
  }

  catchUp(): void {
    this.entry((entry) => {
      for (const { partitions } of this.state.topics.all())
        for (const each of partitions)
          changePartition(entry, this.environment, each, { isr: each.replicas.filter((nodeId) => this.state.brokers.isActive(nodeId)) });
    });
  }

  settle(): void {
    for (let round = 0; round < 8; round++) {
      this.step();
      this.catchUp();
    }
  }

  alterBalance(call: Partial<pb.AlterBalanceCall> = {}): string {
    return this.command(1, { case: "alterBalance", value: pb.AlterBalanceCall.create(call) }).errorMessage;
  }

  drain(nodeId: number): string {
    return this.command(1, { case: "drainBroker", value: { nodeId, rate: 0, cancel: false } }).errorMessage;
  }

  reassign({ topicId, partition }: pb.PartitionRecord, replicas: number[], rate = 0, isRepair = false): void {
    const partitions = [{ topicId, partition, replicas, cancel: replicas.length === 0, isRepair }];
    this.command(1, { case: "reassignPartitions", value: { partitions, rate } });
  }
}

/** A fourth broker has joined, and the first moves to it are in progress. */
function balancing(): Cluster {
  const cluster = new Cluster();
  cluster.broker(4, 4);
  cluster.step();
  expect(cluster.moving).toHaveLength(6);
  return cluster;
}

test("a new broker gets its share of replicas and leaders, throttled, and no throttle remains", () => {
  const cluster = balancing();
  expect(cluster.moving.map(({ adding, addingRate }) => [adding, addingRate])).toEqual(
    Array.from({ length: 6 }, () => [[4], 10 * 1024 * 1024]),
  );
  expect(cluster.state.balance).toMatchObject({ phase: RUNNING, automatic: true, movesLeft: 6, waiting: "" });
  cluster.settle();
  expect(cluster.counts).toEqual([6, 6, 6, 6]);
  expect([1, 2, 3, 4].map((nodeId) => cluster.state.partitions.load(nodeId).preferred)).toEqual([2, 2, 2, 2]);
  expect(cluster.partitions("t").filter(({ addingRate }) => addingRate > 0)).toEqual([]);
  expect(cluster.state.balance).toMatchObject({ phase: FINISHED, movesLeft: 0 });
  cluster.alterBalance();
  cluster.settle();
  expect(cluster.state.balance).toMatchObject({ phase: FINISHED, automatic: false, movesDone: 0 });
});

test("brokers that join shortly after each other share one plan", () => {
  const cluster = new Cluster();
  for (const nodeId of [4, 5, 6]) {
    cluster.broker(nodeId, nodeId);
    cluster.liveSinceMs.set(nodeId, cluster.nowMs);
    cluster.step();
    expect(cluster.moving).toEqual([]);
  }
  cluster.settle();
  expect(cluster.counts).toEqual([4, 4, 4, 4, 4, 4]);
});

test("with auto.balance.enable=false a new broker stays empty until an operator starts a balance", () => {
  const cluster = new Cluster({ autoBalanceEnable: false });
  cluster.broker(4, 4);
  cluster.settle();
  expect(cluster.counts).toEqual([8, 8, 8, 0]);
  cluster.alterBalance();
  cluster.settle();
  expect(cluster.counts).toEqual([6, 6, 6, 6]);
});

test.each<[string, (cluster: Cluster) => unknown]>([
  ["the balance", (cluster) => cluster.alterBalance({ cancel: true })],
  ["one of its moves", (cluster) => cluster.moving.slice(0, 1).map((each) => cluster.reassign(each, []))],
])("after an operator has cancelled %s, the new broker stays empty, also when it restarts", (_, cancel) => {
  const cluster = balancing();
  cancel(cluster);
  expect(cluster.partitions("t").filter(({ addingRate }) => addingRate > 0)).toEqual([]);
  cluster.broker(4, 44);
  cluster.settle();
  expect(cluster.counts).toEqual([8, 8, 8, 0]);
  expect(cluster.state.balance?.phase).toBe(CANCELLED);
});

test("a new rate and a cancellation apply to the moves of the balance, and not to an operator's", () => {
  const cluster = balancing();
  for (const each of cluster.moving.slice(0, 1)) cluster.reassign(each, [4, 1, 2], 77);
  cluster.alterBalance({ rate: 5 });
  expect(cluster.moving.map(({ addingRate }) => addingRate).toSorted()).toEqual([5, 5, 5, 5, 5, 77]);
  cluster.alterBalance({ cancel: true });
  expect(cluster.moving).toMatchObject([{ adding: [4], addingRate: 77 }]);
});

test("partitions that were created, added or reassigned by hand stay where they are", () => {
  const cluster = new Cluster();
  const assignments = Array.from({ length: 4 }, () => ({ nodes: [1] }));
  cluster.create({ name: "manual", partitions: -1, assignments }, { name: "grown", replicationFactor: 1 });
  const topics = [{ name: "grown", total: 5, force: false, assignments }];
  cluster.command(1, { case: "createPartitions", value: { topics, validateOnly: false } });
  // Some of these have those replicas already.
  for (const each of cluster.partitions("t")) cluster.reassign(each, each.partition < 4 ? each.replicas : [3, 2, 1]);
  const placed = (): number[][] =>
    [...cluster.partitions("t"), ...cluster.partitions("manual"), ...cluster.partitions("grown").slice(1)].map(({ replicas }) => replicas);
  const before = placed();
  cluster.broker(4, 4);
  cluster.alterBalance();
  cluster.settle();
  expect(placed()).toEqual(before);
  expect(cluster.state.balance?.phase).toBe(FINISHED);
});

test("level 16 has no balance, and afterwards only an operator's balance moves the partitions of that time", () => {
  const cluster = new Cluster({}, 16);
  cluster.broker(4, 4);
  expect(cluster.alterBalance()).toContain("ottla feature upgrade");
  expect(cluster.state.balance).toBeNull();
  cluster.entry((entry) => raiseMetadataVersion(entry, 17));
  cluster.broker(5, 5);
  cluster.settle();
  expect(cluster.counts).toEqual([8, 8, 8, 0, 0]);
  expect([...cluster.state.events.after(0)].at(-1)?.text).toContain('"ottla cluster balance" moves them too');
  cluster.alterBalance();
  cluster.settle();
  expect(cluster.counts.toSorted()).toEqual([4, 5, 5, 5, 5]);
});

test("a balance waits, and says why, while a broker is down, catching up or sick", () => {
  const cluster = new Cluster();
  const epoch = cluster.state.brokers.get(3)?.brokerEpoch ?? 0;
  cluster.entry((entry) => void fence(entry, cluster.environment, 3, epoch, "it died"));
  cluster.broker(4, 4);
  const reasonAfterStep = (): string | undefined => {
    cluster.step();
    expect(cluster.moving).toEqual([]);
    return cluster.state.balance?.waiting;
  };
  expect(reasonAfterStep()).toContain("broker 3 is down");
  cluster.broker(3, 33);
  expect(reasonAfterStep()).toContain("has a replica that is not in sync");
  cluster.catchUp();
  cluster.lastResort.add(2);
  expect(reasonAfterStep()).toContain("broker 2 is sick");
  cluster.lastResort.clear();
  cluster.settle();
  expect(cluster.counts).toEqual([6, 6, 6, 6]);
});

test("a broker gets only the replicas that fit on its disk, and loses those in progress when the disk fills", () => {
  const cluster = new Cluster();
  cluster.broker(4, 4);
  cluster.spareBytes.set(4, 300 * MB);
  cluster.step();
  expect(cluster.moving).toHaveLength(2);
  cluster.spareBytes.set(4, 1 * MB);
  cluster.step();
  cluster.step();
  expect(cluster.counts).toEqual([8, 8, 8, 0]);
  cluster.settle();
  expect(cluster.state.balance).toMatchObject({ phase: FINISHED, movesDone: 0 });
  expect([...cluster.state.events.after(0)].at(-1)?.text).toContain("Brokers [4] have less than their share for lack of space");
});

test.each([
  [4, [8, 8, 8, 0]],
  [1, [0, 8, 8, 8]],
])("a drain of broker %i goes before the balance, and the broker is not filled again after a restart", (nodeId, counts) => {
  const cluster = balancing();
  expect(cluster.drain(nodeId)).toBe("");
  expect(cluster.moving.filter(({ addingRate }) => addingRate > 0)).toEqual([]);
  cluster.settle();
  cluster.broker(nodeId, 99);
  cluster.alterBalance();
  cluster.settle();
  expect(cluster.counts).toEqual(counts);
  expect(cluster.state.balance?.phase).toBe(FINISHED);
});

test("a plan that takes several steps is carried out although topics keep being created", { tags: "slow" }, () => {
  const cluster = new Cluster();
  cluster.create({ name: "large", partitions: 4000, replicationFactor: 3 });
  cluster.broker(4, 4);
  cluster.step();
  expect(cluster.moving).toEqual([]);
  for (const name of ["a", "b", "c"]) {
    cluster.create({ name });
    cluster.step();
  }
  expect(cluster.moving).toHaveLength(50);
});

test("a balance ends although its topic is deleted meanwhile, and covers a topic that has grown", () => {
  const cluster = new Cluster();
  cluster.create({ name: "u", partitions: 4, replicationFactor: 3 });
  cluster.broker(4, 4);
  cluster.step();
  cluster.command(1, { case: "deleteTopics", value: pb.DeleteTopicsCall.create({ names: ["t"] }) });
  const topics = [{ name: "u", total: 8, force: false, assignments: [] }];
  cluster.command(1, { case: "createPartitions", value: { topics, validateOnly: false } });
  cluster.settle();
  expect(cluster.counts).toEqual([6, 6, 6, 6]);
  expect(cluster.state.balance?.phase).toBe(FINISHED);
});

test("only an operator's balance moves the only copy of a partition, and a new rate does not make it one", () => {
  const cluster = new Cluster();
  cluster.create({ name: "single", partitions: 8, replicationFactor: 1 });
  const onNewBroker = (): number => cluster.partitions("single").filter(({ replicas }) => replicas.includes(4)).length;
  cluster.broker(4, 4);
  cluster.alterBalance({ rate: 5 });
  cluster.settle();
  expect([cluster.state.balance?.phase, onNewBroker()]).toEqual([FINISHED, 0]);
  expect([...cluster.state.events.after(0)].at(-1)?.text).toContain('"ottla cluster balance" moves them too');
  cluster.alterBalance();
  cluster.settle();
  expect(onNewBroker()).toBe(2);
});

test("a removed broker that is started again with its data directory stays empty", () => {
  const cluster = new Cluster();
  const brokerEpoch = cluster.broker(4, 4);
  cluster.drain(4);
  cluster.settle();
  cluster.entry((entry) => void fence(entry, cluster.environment, 4, brokerEpoch, "it has stopped"));
  expect(cluster.command(1, { case: "removeBroker", value: { nodeId: 4 } }).errorMessage).toBe("");
  cluster.entry((entry) => {
    const reply = registerBroker(cluster.context(entry, 4), { ...registration(4, 44), cleanShutdownEpoch: brokerEpoch }, "gone");
    unfence(entry, cluster.environment, 4, reply.brokerEpoch);
  });
  cluster.settle();
  expect(cluster.counts).toEqual([8, 8, 8, 0]);
});

test("a balance deletes no replica of a broker with damaged records, and continues when they are repaired", () => {
  const cluster = balancing();
  cluster.damaged.add(1);
  cluster.settle();
  expect(cluster.counts[0]).toBe(8);
  expect(cluster.state.balance?.waiting).toContain("broker 1 has damaged records");
  cluster.damaged.clear();
  cluster.settle();
  expect(cluster.counts).toEqual([6, 6, 6, 6]);
});

test("the moves to a broker that is demoted are cancelled", () => {
  const cluster = balancing();
  const broker = cluster.state.brokers.get(4);
  cluster.entry((entry) => broker && demote(entry, broker, pb.Demotion.create({ evidence: "its disk is slow" })));
  cluster.lastResort.add(4);
  cluster.settle();
  expect(cluster.counts).toEqual([8, 8, 8, 0]);
  expect(cluster.state.balance).toMatchObject({ phase: RUNNING, movesDone: 0 });
});

test("a partition that was repaired is still balanced", () => {
  const cluster = new Cluster();
  for (const each of cluster.partitions("t").map((record) => ({ ...record })))
    for (const replicas of [each.replicas.slice(1), each.replicas]) cluster.reassign(each, replicas, 0, true);
  cluster.catchUp();
  cluster.broker(4, 4);
  cluster.settle();
  expect(cluster.counts).toEqual([6, 6, 6, 6]);
});

test("a cancelled move leaves the partition with the preferred leader that it had", () => {
  const cluster = new Cluster();
  const before = cluster.partitions("t").map(({ replicas }) => replicas);
  cluster.broker(4, 4);
  cluster.step();
  cluster.alterBalance({ cancel: true });
  expect(cluster.partitions("t").map(({ replicas }) => replicas)).toEqual(before);
});
