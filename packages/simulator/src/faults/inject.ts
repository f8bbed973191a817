import { delay, DiskError, type MemoryHost, type SeededRandom } from "@ottla/host";
import { normalLatency } from "../cluster/cluster.ts";
import { DATA_DIRECTORY } from "../machine/machine.ts";
import { flipBits } from "./flip-bits.ts";
import { journalFaults } from "./journal.ts";
import { sicknesses } from "./sick-node.ts";
import { restoreStaleDisk } from "./stale-disk.ts";
import { networkFaults } from "./network.ts";
import { type Fault, type FaultKind, type FaultContext, drawKeepUnsynced } from "./fault.ts";

type Injection = (fault: Fault, context: FaultContext) => Promise<void>;

/** Injects a fault. Resolves when the fault has ended. */
export function inject(fault: Fault, context: FaultContext): Promise<void> {
  return injections[fault.kind](fault, context);
}

/**
 * How each kind of fault is injected. A fault that destroys data is skipped unless `mayLoseData` says that the other nodes have all of that
 * data.
 */
const injections: Record<FaultKind, Injection> = {
  async kill({ node, forMs }, { cluster, clock }) {
    cluster.machine(node).kill();
    await delay(clock, forMs);
    await cluster.start(node);
  },
  async "power loss"({ node, forMs }, { cluster, clock, random }) {
    // `drawKeepUnsynced` chooses how much of its unsynced data the disk keeps: none, all, or a random part.
    cluster.machine(node).losePower(drawKeepUnsynced(random));
    await delay(clock, forMs);
    await cluster.start(node);
  },
  async "kill all"({ forMs }, { cluster, clock, random }) {
    for (const machine of cluster.machines) machine.kill();
    await startAll(cluster, clock, random, forMs);
  },
  async "power loss of all"({ forMs }, { cluster, clock, random }) {
    for (const machine of cluster.machines) machine.losePower(drawKeepUnsynced(random));
    await startAll(cluster, clock, random, forMs);
  },
  async freeze({ node, forMs }, { cluster, clock }) {
    const machine = cluster.machine(node);
    machine.freeze();
    // The simulated network stalls all traffic to and from a frozen process, and closes its sessions once their keepalives time out.
    cluster.links.onProcessFrozen(machine.hostName);
    await delay(clock, forMs);
    machine.thaw();
    // Lets the stalled traffic flow again.
    cluster.links.apply();
  },
  ...networkFaults,
  ...journalFaults,
  async "slow disk"({ node, forMs }, { cluster, clock, random }) {
    const machine = cluster.machine(node);
    const factor = [10, 50, 300, 1500][random.below(4)] ?? 10;
    let busyUntilMs = 0;
    machine.slowLatencyMs = (operation) => {
      const latencyMs = normalLatency(operation, random, factor);
      busyUntilMs = Math.max(busyUntilMs, clock.monotonicMs() + latencyMs);
      return latencyMs;
    };
    await delay(clock, forMs);
    machine.slowLatencyMs = null;
    // Operations in flight keep their high latency, and later ones may queue behind them, so the fault lasts until they complete.
    await delay(clock, Math.max(0, busyUntilMs - clock.monotonicMs()));
  },
  "hung disk": sicken("hung disk"),
  unreachable: sicken("unreachable"),
  async "full disk"({ node, forMs }, { cluster, clock }) {
    const machine = cluster.machine(node);
    machine.full = true;
    await delay(clock, forMs);
    machine.full = false;
    // Restarts the node if the fault made it exit.
    await cluster.start(node);
  },
  async "failing disk"({ node, forMs }, { cluster, clock, random }) {
    const machine = cluster.machine(node);
    if (!machine.running) return;
    const { disk } = machine.host;
    // "sync" is listed twice, so that it is drawn twice as often. "store batch" is a write to a key-value store.
    const operations = ["sync", "write", "sync", "store batch", "syncDirectory"] as const;
    const failing = operations[random.below(operations.length)];
    let hasFailed = false;
    disk.fault = (operation, path) => {
      if (operation !== failing || hasFailed) return undefined;
      hasFailed = true;
      return new DiskError(operation, path, "EIO");
    };
    await delay(clock, forMs);
    disk.fault = null;
    // Restarts the node if the fault made it exit.
    await cluster.start(node);
  },
  async "flipped bits"({ node, forMs }, { cluster, clock, random, mayLoseData }) {
    if (!mayLoseData(node)) return;
    const machine = cluster.machine(node);
    machine.kill();
    // The invariants and `mayLoseData` now treat this node as one that has lost data, even before the node notices the damage.
    machine.damaged = true;
    await delay(clock, forMs);
    // The callback changes the disk before the node starts.
    await cluster.start(node, async (host) => {
      const damaged = await flipBits(host, random);
      if (damaged.some((path) => path.endsWith("/log/directory.id"))) machine.keepsDeletedLogs = true;
    });
  },
  async "emptied disk"({ node, forMs }, { cluster, clock, mayLoseData }) {
    if (!mayLoseData(node)) return;
    const machine = cluster.machine(node);
    machine.kill();
    const { startCount } = machine;
    await delay(clock, forMs);
    // If another fault has started the node meanwhile, the cluster may count on its data again.
    await cluster.start(node, machine.startCount === startCount ? emptyDisk : undefined);
  },
  "stale disk": restoreStaleDisk,
  async "clock jump"({ node, forMs }, { cluster, clock, random }) {
    const machine = cluster.machine(node);
    machine.wallOffsetMs += (random.below(2) === 0 ? 1 : -1) * random.below(3_600_000);
    await delay(clock, forMs);
    if (random.below(2) === 0) machine.wallOffsetMs = 0;
  },
  // A machine is `serving` if its node has started and is not frozen.
  async "rolling restart"(_, { cluster, clock, random }) {
    for (const machine of cluster.machines) {
      if (!machine.serving) continue;
      await machine.stop();
      await delay(clock, 100 + random.below(500));
      await cluster.start(machine.nodeId);
      for (let waitedMs = 0; waitedMs < 5_000 && !machine.serving; waitedMs += 100) await delay(clock, 100);
      await delay(clock, random.below(1500));
    }
  },
  async stop({ node, forMs }, { cluster, clock }) {
    const machine = cluster.machine(node);
    if (!machine.serving) return;
    await machine.stop();
    await delay(clock, forMs);
    await cluster.start(node);
  },
  "delete records": (_, { operator }) => operator.deleteRecords(),
  "passing topic": ({ forMs }, { operator }) => operator.createAndDeleteTopic(forMs),
  "move a partition": (_, { operator }) => operator.movePartition(),
  "change voters": ({ node, forMs }, { operator }) => operator.changeVoters(node, forMs),
  "join and drain": ({ forMs }, { operator }) => operator.joinAndDrain(forMs),
};

function sicken(kind: keyof typeof sicknesses): Injection {
  return async ({ node, forMs }, { cluster, clock, random }) => {
    const cure = sicknesses[kind](cluster.machine(node), random);
    await delay(clock, forMs);
    cure();
  };
}

/** Removes the node's data directory, as if the disk were replaced by an empty one. */
export async function emptyDisk({ disk }: MemoryHost): Promise<void> {
  await disk.removeDirectory(DATA_DIRECTORY);
  await disk.syncDirectory("/");
}

async function startAll(
  cluster: FaultContext["cluster"],
  clock: FaultContext["clock"],
  random: SeededRandom,
  forMs: number,
): Promise<void> {
  await delay(clock, Math.min(forMs, 1_000));
  for (const machine of cluster.machines) {
    await delay(clock, random.below(400));
    await cluster.start(machine.nodeId);
  }
}
