import { type Clock, delay, type SeededRandom } from "@ottla/host";
import type { Cluster } from "@ottla/simulator";
import type { SimulatedProcess } from "./simulated-process.ts";

/** The targets of the faults, and the clock and random numbers that schedule them. */
export interface FaultTargets {
  readonly cluster: Cluster;
  /** The processes of the application under test. */
  readonly processes: readonly SimulatedProcess[];
  readonly clock: Clock;
  readonly random: SeededRandom;
}

/** Injects one fault, and ends it after `forMs`. `note` adds an event to the report of the run. */
type Fault = (targets: FaultTargets, forMs: number, note: (text: string) => void) => Promise<void>;

/** The longest time between the starts of two faults. */
const MAX_GAP_MS = 1500;

/** Injects random faults, which may overlap, until `untilMs` in virtual time. Then it repairs everything. */
export async function injectFaults(targets: FaultTargets, untilMs: number, note: (text: string) => void): Promise<void> {
  const { cluster, processes, clock, random } = targets;
  const activeFaults: Promise<void>[] = [];
  for (;;) {
    const waitMs = 1 + random.below(MAX_GAP_MS);
    if (clock.monotonicMs() + waitMs >= untilMs) break;
    await delay(clock, waitMs);
    // Most faults are short; some last longer than the session timeout of a group's member.
    const forMs = random.below(4) === 0 ? 3000 + random.below(9000) : 50 + random.below(2000);
    const kinds = random.below(3) === 0 ? brokerFaults : processFaults;
    const fault = kinds[random.below(kinds.length)];
    if (fault !== undefined) activeFaults.push(fault(targets, forMs, note));
  }
  await Promise.all(activeFaults);
  cluster.heal();
  for (const { nodeId } of cluster.machines) await cluster.start(nodeId);
  for (const process of processes) process.start();
}

const brokerFaults: readonly Fault[] = [
  async ({ cluster, clock, random }, forMs, note) => {
    const { nodeId } = pick(cluster.machines, random);
    note(`broker ${nodeId} is killed, for ${forMs} ms`);
    cluster.machine(nodeId).kill();
    await delay(clock, forMs);
    await cluster.start(nodeId);
  },
  async ({ cluster, clock, random }, forMs, note) => {
    const machine = pick(cluster.machines, random);
    note(`broker ${machine.nodeId} hangs for ${forMs} ms`);
    machine.freeze();
    // The simulated network (`links`) stalls the connections of a frozen process, and closes them after a while.
    cluster.links.onProcessFrozen(machine.hostName);
    await delay(clock, forMs);
    machine.thaw();
    cluster.links.apply(); // ends the stall
  },
];

const killProcess: Fault = async ({ processes, clock, random }, forMs, note) => {
  const process = pick(processes, random);
  if (process === undefined || !process.isRunning) return;
  note(`${process.name} is killed, for ${forMs} ms`);
  process.crash();
  await delay(clock, forMs);
  process.start();
};

/** `killProcess` is listed twice, so that it is drawn twice as often as each other fault. */
const processFaults: readonly Fault[] = [
  killProcess,
  killProcess,
  async ({ cluster, processes, clock, random }, forMs, note) => {
    const process = pick(processes, random);
    if (process === undefined || !process.isRunning) return;
    note(`${process.name} hangs for ${forMs} ms`);
    process.machine.freeze();
    cluster.links.onProcessFrozen(process.machine.hostName);
    await delay(clock, forMs);
    process.machine.thaw();
    cluster.links.apply();
  },
  async ({ cluster, processes, clock, random }, forMs, note) => {
    const process = pick(processes, random);
    if (process === undefined || !process.isRunning) return;
    note(`${process.name} is cut off from the brokers for ${forMs} ms`);
    cluster.cutOff(process.machine.hostName, true);
    await delay(clock, forMs);
    cluster.cutOff(process.machine.hostName, false);
  },
];

function pick<T>(list: readonly T[], random: SeededRandom): T {
  return list[random.below(Math.max(1, list.length))] as T;
}
