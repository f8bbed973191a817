import { SeededRandom } from "@ottla/host";
import { isRunningOut, previewBalance } from "@ottla/metadata";
import { pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { continueDrains } from "../brokers/drain-broker.ts";
import { Decisions } from "../commands/decisions.test.kit.ts";
import { changePartition } from "../partitions/partition-change.ts";
import { Balancer } from "./balancer.ts";

const LIMIT_BYTES = 10;

/** Brokers with the same `Disk` object share a file system. */
interface Disk {
  totalBytes: number;
  otherBytes: number;
}

const disk = (totalBytes: number, otherBytes = 0): Disk => ({ totalBytes, otherBytes });

/** Brokers whose replicas take space. A copy takes one step, and a replica on a full disk is out of sync. */
class Cluster extends Decisions {
  readonly diskOf = new Map<number, Disk>();
  /** By partition name. */
  readonly sizes = new Map<string, number>();
  /** Every copy that was started. */
  readonly moves: { name: string; from: number; to: number }[] = [];
  #balancer = new Balancer(this.environment, () => 0);

  join(...disks: Disk[]): this {
    for (const each of disks) {
      const nodeId = this.diskOf.size + 1;
      this.diskOf.set(nodeId, each);
      this.broker(nodeId, nodeId);
    }
    return this;
  }

  /** Creates the topic "t" with a partition of each size. */
  filled(replicationFactor: number, sizes: readonly number[]): this {
    this.create({ name: "t", partitions: sizes.length, replicationFactor });
    for (const [partition, bytes] of sizes.entries()) this.sizes.set(`t-${partition}`, bytes);
    return this;
  }

  get counts(): number[] {
    return [...this.diskOf.keys()].map((nodeId) => this.state.partitions.load(nodeId).replicas);
  }

  nameOf(record: pb.PartitionRecord): string {
    return `${this.state.topics.of(record).name}-${record.partition}`;
  }

  useOf(nodeId: number): pb.DiskUse {
    const logsOf = (id: number): pb.LogSize[] =>
      [...this.state.partitions.onBroker(id)].map((record) => ({ ...record, sizeBytes: this.sizes.get(this.nameOf(record)) ?? 0 }));
    const bytesOf = (id: number): number => logsOf(id).reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
    const own = this.diskOf.get(nodeId) ?? disk(0);
    const usedBytes = [...this.diskOf].reduce((sum, [id, each]) => sum + (each === own ? bytesOf(id) : 0), own.otherBytes);
    const spareBytes = Math.max(0, own.totalBytes - usedBytes - LIMIT_BYTES);
    const largestLogs = logsOf(nodeId).sort((a, b) => b.sizeBytes - a.sizeBytes);
    return { spareBytes, limitBytes: LIMIT_BYTES, logBytes: bytesOf(nodeId), largestLogs, hasDamage: false };
  }

  /** Five seconds pass. */
  step(): void {
    this.nowMs += 5000;
    for (const nodeId of this.diskOf.keys()) {
      const use = this.useOf(nodeId);
      this.disks.add(nodeId, use, this.nowMs);
      if (use.spareBytes === 0) this.lastResort.add(nodeId);
      else this.lastResort.delete(nodeId);
    }
    const copies = (): string[] => [...this.state.partitions.reassigning].map((each) => `${this.nameOf(each)} ${each.adding.join()}`);
    const before = copies();
    this.entry((entry) => {
      continueDrains(entry, this.environment);
      if (this.#balancer.hasWork(this.state)) this.#balancer.step(entry, this.nowMs);
      else this.#balancer.clear();
    });
    for (const record of this.state.partitions.reassigning) {
      const move = { name: this.nameOf(record), from: record.removing[0] ?? -1, to: record.adding[0] ?? -1 };
      if (!before.includes(`${move.name} ${move.to}`)) this.moves.push(move);
    }
  }

  catchUp(): void {
    const full = [...this.diskOf.keys()].filter((nodeId) => this.useOf(nodeId).spareBytes === 0);
    this.entry((entry) => {
      for (const each of [...this.state.topics.all()].flatMap(({ partitions }) => partitions)) {
        const isr = each.replicas.filter((nodeId) => nodeId === each.leader || !full.includes(nodeId));
        changePartition(entry, this.environment, each, { isr });
      }
    });
  }

  settle(steps = 20): this {
    for (let step = 0; step < steps; step++) {
      this.catchUp();
      this.step();
    }
    return this;
  }

  failOver(): void {
    this.disks.clear();
    this.#balancer = new Balancer(this.environment, () => 0);
  }

  alterBalance(call: Partial<pb.AlterBalanceCall> = {}): this {
    this.command(1, { case: "alterBalance", value: pb.AlterBalanceCall.create(call) });
    return this;
  }

  drain(nodeId: number): string {
    return this.command(1, { case: "drainBroker", value: { nodeId, rate: 0, cancel: false } }).errorMessage;
  }
}

/** Each of three brokers has four replicas of 100 bytes, and the disk of broker 1 is too small for them. */
const withFullBroker = (cluster = new Cluster()): Cluster =>
  cluster.join(disk(400), disk(9000), disk(9000)).filled(2, [100, 100, 100, 100, 100, 100]);

test("replicas leave a full disk until it has room, although they are out of sync, and no others move", () => {
  const cluster = withFullBroker().settle();
  expect(cluster.moves.map(({ from }) => from)).toEqual([1]);
  expect([...cluster.state.events.after(0)].map(({ text }) => text).join()).toContain("the disk of broker 1 is running out");
});

test("the largest replica leaves a disk that is running out, before it is full", () => {
  const cluster = new Cluster().join(disk(1000), disk(9000)).filled(2, [10, 800, 10]).join(disk(9000));
  cluster.alterBalance({ cancel: true }).settle();
  expect(cluster.moves).toEqual([]);
  cluster.sizes.set("t-1", 900);
  expect(cluster.settle().moves).toEqual([{ name: "t-1", from: 1, to: 3 }]);
});

test("a new broker relieves a full one, and its balance finishes", () => {
  const cluster = new Cluster().join(disk(9000), disk(9000, 9000)).filled(2, [0, 0, 0, 0, 0, 0]).settle();
  cluster.join(disk(9000)).settle();
  expect([cluster.counts, cluster.state.balance?.phase]).toEqual([[6, 0, 6], pb.Balance_Phase.FINISHED]);
});

test("a broker that has no room for its share does not keep another new broker from getting its own", () => {
  const cluster = new Cluster().join(disk(9000), disk(9000)).filled(2, [100, 100, 100, 100, 100, 100]);
  expect(cluster.join(disk(100), disk(9000)).settle().counts).toEqual([4, 4, 0, 4]);
});

test("both replicas of a partition leave their disks, although the second disk fills while the first replica moves", () => {
  const second = disk(1000);
  const cluster = new Cluster({ minInsyncReplicas: 2 }).join(disk(1000), second).filled(2, [900]).join(disk(9000), disk(9000));
  expect(cluster.settle(3).moves).toMatchObject([{ from: 1 }]);
  second.otherBytes = 1000;
  expect(cluster.settle().counts).toEqual([0, 0, 1, 1]);
});

test("a disk that is full for a moment keeps its replicas", () => {
  const flapping = disk(9000);
  const cluster = new Cluster().join(flapping, disk(9000), disk(9000)).filled(2, [100, 100, 100]);
  for (const otherBytes of [9000, 9000, 0, 9000, 9000, 0]) {
    flapping.otherBytes = otherBytes;
    cluster.settle(1);
  }
  expect(cluster.moves).toEqual([]);
});

test("nothing moves if all disks are nearly full", () => {
  const cluster = new Cluster().join(disk(400), disk(470), disk(550)).filled(2, [100, 100, 100, 100, 100, 100]);
  expect(cluster.settle().moves).toEqual([]);
});

test("nothing moves between brokers that share a disk, although one of them is empty", () => {
  const shared = disk(2200);
  const cluster = new Cluster().join(shared, shared).filled(2, [500, 500, 1]).join(shared);
  shared.otherBytes = 100;
  cluster.alterBalance({ cancel: true }).settle();
  expect([isRunningOut(cluster.useOf(1)), isRunningOut(cluster.useOf(3)), cluster.moves]).toEqual([true, false, []]);
});

test("nothing moves when a shared disk is freed, although one broker notices that before the others", () => {
  const shared = disk(9000, 9000);
  const cluster = new Cluster().join(shared, shared, shared).filled(2, [100, 100, 100]).settle();
  cluster.diskOf.set(3, disk(9000));
  cluster.settle(1);
  cluster.diskOf.set(3, shared);
  shared.otherBytes = 0;
  expect(cluster.settle().moves).toEqual([]);
});

test("two brokers that share a disk do not get more together than fits on it", () => {
  const shared = disk(500);
  const cluster = new Cluster().join(disk(9000), disk(9000, 9000)).filled(2, [300, 300]).join(shared, shared);
  cluster.entry((entry) => entry.write({ case: "balance", value: pb.Balance.create({ phase: pb.Balance_Phase.FINISHED }) }));
  expect(cluster.settle().moves).toHaveLength(1);
});

test("a replica goes to a rack that has one already only when its disk is full", () => {
  const cluster = new Cluster().join(disk(1000), disk(9000), disk(9000));
  for (const broker of [...cluster.state.brokers.values()])
    cluster.entry((entry) => entry.write({ case: "broker", value: { ...broker, rack: broker.nodeId === 1 ? "a" : "b" } }));
  expect(cluster.filled(2, [950]).settle().moves).toEqual([]);
  cluster.sizes.set("t-0", 1000);
  expect(cluster.settle().counts).toEqual([0, 1, 1]);
});

test("the only copy of a partition moves by itself to a broker that has only copies, and on command to a new one", () => {
  const established = new Cluster().join(disk(100), disk(9000)).filled(1, [100, 100]);
  expect(established.settle().counts).toEqual([0, 2]);
  const grown = new Cluster().join(disk(100)).filled(1, [100]).join(disk(9000));
  expect(grown.settle().counts).toEqual([1, 0]);
  expect(grown.alterBalance().settle().counts).toEqual([0, 1]);
});

test("a partition that was assigned by hand stays on a full disk", () => {
  const cluster = new Cluster().join(disk(100, 100), disk(9000), disk(9000));
  cluster.create({ name: "t", partitions: -1, assignments: [{ nodes: [2, 1] }] });
  expect(cluster.alterBalance().settle().moves).toEqual([]);
});

test("with auto.balance.enable=false only an operator's balance relieves a disk, as its dry run has shown", () => {
  const cluster = withFullBroker(new Cluster({ autoBalanceEnable: false })).settle();
  expect(cluster.moves).toEqual([]);
  const planned = previewBalance([...cluster.state.brokers.values()], cluster.state.topics.all(), cluster.disks.byBroker).next().value;
  const copied = planned?.filter(({ from, to }) => to.some((nodeId) => !from.includes(nodeId)));
  const { moves } = cluster.alterBalance().settle();
  expect(moves).toMatchObject([{ from: 1 }]);
  expect(copied?.map(({ partition }) => cluster.nameOf(partition.record))).toEqual(moves.map(({ name }) => name));
});

test("moves that an operator has cancelled start again only when the disk runs out the next time", () => {
  const cluster = withFullBroker().settle(3);
  expect(cluster.moves).toHaveLength(1);
  cluster.alterBalance({ cancel: true }).failOver();
  expect(cluster.settle().counts).toEqual([4, 4, 4]);
  cluster.diskOf.set(1, disk(9000));
  cluster.settle().diskOf.set(1, disk(400));
  expect(cluster.settle().counts[0]).toBe(3);
});

test("replicas return to a disk that has grown only when an operator starts a balance", () => {
  const cluster = new Cluster().join(disk(100, 100), disk(9000)).filled(2, [1, 1, 1, 1]).join(disk(9000)).settle();
  cluster.diskOf.set(1, disk(9000));
  expect(cluster.join(disk(9000)).settle().counts[0]).toBe(0);
  expect(cluster.alterBalance().settle().counts).toEqual([2, 2, 2, 2]);
});

test("at metadata.version 17 a new broker takes its share from a full one, and no field of level 18 is stored", () => {
  const cluster = withFullBroker(new Cluster({}, 17)).settle();
  expect(cluster.moves).toEqual([]);
  cluster.alterBalance({ cancel: true });
  expect(cluster.join(disk(9000)).settle().counts).toEqual([3, 3, 3, 3]);
  expect([cluster.partitions("t").flatMap(({ vacated }) => vacated), cluster.state.brokers.get(1)?.reliefCancelled]).toEqual([
    [],
    undefined,
  ]);
});

test.each([
  ["avoid a disk that is running out", [disk(100, 88), disk(9000), disk(9000)], [0, 6, 6]],
  ["avoid a full disk, although the others are running out", [disk(100, 100), disk(100, 88), disk(100, 88)], [0, 6, 6]],
  ["are spread as usual if no disk has room", [disk(100, 88), disk(100, 82), disk(100, 88)], [4, 4, 4]],
])("new partitions %s", (_, disks, counts) => {
  const cluster = new Cluster().join(...disks).settle(1);
  expect(cluster.filled(2, [0, 0, 0, 0, 0, 0]).counts).toEqual(counts);
});

test("a drain and a higher replication factor choose the brokers that have room", () => {
  const withSmallBroker = (): Cluster =>
    new Cluster({ autoBalanceEnable: false })
      .join(disk(9000), disk(9000))
      .filled(2, [100, 100, 100, 100])
      .join(disk(150), disk(9000))
      .settle(1);
  const drained = withSmallBroker();
  drained.drain(1);
  expect(drained.counts).toEqual([4, 4, 1, 3]);
  const raised = withSmallBroker();
  const topicId = raised.partitions("t")[0]?.topicId ?? new Uint8Array();
  raised.command(1, { case: "alterReplicationFactor", value: { topicId, factor: 3, rate: 0, validateOnly: false } });
  expect(raised.counts).toEqual([4, 4, 1, 3]);
});

test("a drain does not fill the disk of another broker", () => {
  const cluster = new Cluster({ autoBalanceEnable: false }).join(disk(9000), disk(9000)).filled(2, [100]).join(disk(100)).settle(1);
  expect(cluster.drain(1)).toContain("No other broker has room for t-0: it has 100 bytes, and broker 3 would reject writes after 90 more");
});

test(
  "no replica returns to a disk that it left for lack of space, and the moves end when the sizes stop changing",
  { tags: "slow" },
  () => {
    let reliefCount = 0;
    for (let seed = 1; seed <= 60; seed++) {
      const random = new SeededRandom(seed);
      const cluster = new Cluster({ minInsyncReplicas: 1 + random.below(2) });
      const pick = <Item>(items: readonly Item[]): Item | undefined => items[random.below(Math.max(1, items.length))];
      const join = (): unknown =>
        cluster.join((random.below(4) === 0 && pick([...cluster.diskOf.values()])) || disk(200 + random.below(3000)));
      for (let count = 3 + random.below(3); count > 0; count--) join();
      cluster.filled(
        1 + random.below(3),
        Array.from({ length: 2 + random.below(10) }, () => random.below(200)),
      );
      const left = new Set<string>();
      const step = (): void => {
        const known = cluster.moves.length;
        if (random.below(3) > 0) cluster.catchUp();
        cluster.step();
        for (const { name, from, to } of cluster.moves.slice(known)) {
          expect(left, `seed ${seed}`).not.toContain(`${name} ${to}`);
          expect(isRunningOut(cluster.disks.byBroker.get(to)), `seed ${seed}`).toBe(false);
          const event = [...cluster.state.events.after(0)].findLast(({ text }) => text.startsWith(`${name} moves to`));
          if (event?.text.endsWith("is running out")) left.add(`${name} ${from}`);
        }
      };
      for (let turn = 0; turn < 150; turn++) {
        const change = random.below(20);
        const someDisk = pick([...cluster.diskOf.values()]) ?? disk(0);
        // Partitions grow and are cut by retention, and other programs fill and free the disks.
        if (change < 4) cluster.sizes.set(pick([...cluster.sizes.keys()]) ?? "", random.below(600));
        else if (change < 7) someDisk.otherBytes = random.below(2) * someDisk.totalBytes;
        else if (change === 7) cluster.failOver();
        else if (change === 8 && cluster.diskOf.size < 7) join();
        step();
      }
      for (let turn = 0; turn < 100; turn++) step();
      const movesAtRest = cluster.moves.length;
      for (let turn = 0; turn < 20; turn++) step();
      expect([...cluster.moves.slice(movesAtRest), ...cluster.state.partitions.reassigning], `seed ${seed}`).toEqual([]);
      reliefCount += left.size;
    }
    expect(reliefCount).toBeGreaterThan(200);
  },
);
