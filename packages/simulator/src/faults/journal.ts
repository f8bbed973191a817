import { delay, DiskError, type SeededRandom } from "@ottla/host";
import { isJournalFile } from "../disk/journal-copies.ts";
import type { Machine } from "../machine/machine.ts";
import { drawKeepUnsynced, type Fault, type FaultContext, type JournalFaultKind } from "./fault.ts";

type Operations = (operation: string, path: string) => boolean;

/** How long a fault waits for the operation that it aims at. */
const WAIT_MS = 3_000;
const POLL_EVERY_MS = 20;

/** What the journal does, and what its acknowledgements and trims rely on. */
const aims: readonly Operations[] = [
  (operation, path) => operation === "write" && isJournalFile(path),
  (operation, path) => operation === "sync" && isJournalFile(path),
  (operation, path) => operation === "truncate" && isJournalFile(path),
  (operation, path) => operation === "write" && path.endsWith("/log/marks.slots"),
  (operation, path) => operation === "sync" && path.endsWith("/log/marks.slots"),
  (operation, path) => operation === "sync" && path.endsWith("/log/states.journal"),
  (operation, path) => operation === "sync" && /\/log\/.*\.log$/.test(path),
  (operation, path) => (operation === "truncate" || operation === "rename") && path.includes("/log/"),
];

/** The first changes that a starting node makes to its log directory are those of the replay. */
const changesLogDirectory: Operations = (operation, path) =>
  /^(write|sync|truncate|makeDirectory|rename)/.test(operation) && /\/log(\/|$)/.test(path);

/** Faults that aim at the write journal, whose operations are too short for a fault at a random time to hit them often. */
export const journalFaults: Record<JournalFaultKind, (fault: Fault, context: FaultContext) => Promise<void>> = {
  async "power loss at the journal"({ node, forMs }, context) {
    const { cluster, clock, random } = context;
    const machine = cluster.machine(node);
    const aim = aims[random.below(aims.length)] ?? changesLogDirectory;
    // Half of the cuts come a few operations after the one that is aimed at.
    let changesLeft = random.below(2) === 0 ? 0 : random.below(6);
    let hasSeenAim = false;
    await losePowerDuring(machine, context, (operation, path) => {
      hasSeenAim ||= aim(operation, path);
      return hasSeenAim && changesLogDirectory(operation, path) && changesLeft-- === 0;
    });
    await delay(clock, Math.min(forMs, 2_000));
    while (random.below(2) === 0) {
      changesLeft = random.below(30);
      const cut = losePowerDuring(machine, context, (operation, path) => changesLogDirectory(operation, path) && changesLeft-- === 0);
      await cluster.start(node);
      await cut;
    }
    await cluster.start(node);
  },
  async "failing journal"({ node, forMs }, { cluster, clock, random }) {
    const machine = cluster.machine(node);
    if (!machine.running) return;
    const { disk } = machine.host;
    const failures = [
      ["sync", "EIO"],
      ["write", "EIO"],
      ["write", "ENOSPC"],
      ["truncate", "EIO"],
    ] as const;
    const [failing, code] = failures[random.below(failures.length)] ?? failures[0];
    let failuresLeft = 1 + random.below(3);
    disk.fault = (operation, path) =>
      operation === failing && isJournalFile(path) && failuresLeft-- > 0 ? new DiskError(operation, path, code) : undefined;
    await delay(clock, forMs);
    disk.fault = null;
    // Restarts the node if the fault made it exit.
    await cluster.start(node);
  },
  async "damaged journal"({ node, forMs }, { cluster, clock, random, mayLoseData }) {
    const machine = cluster.machine(node);
    // Half of the flips hit the last frames, where damage looks like a torn write.
    const frameCount = random.below(2) === 0 ? 2 : Infinity;
    const range = drawOne(machine.logs.journal.lastSyncedFrames(frameCount), random);
    if (range === undefined || !mayLoseData(node)) return;
    // If all nodes lose power, the damaged one is back first and may be elected.
    const cut = random.below(2) === 0 ? [machine] : cluster.machines;
    for (const each of cut) each.losePower(drawKeepUnsynced(random));
    machine.damaged = true;
    // The node starts at once, so that no other fault can start it first and empty the journal.
    await cluster.start(node, async ({ disk }) => {
      const file = await disk.open(range.path, "read");
      const until = Math.min(range.until, await file.size());
      await file.close();
      if (until > range.from) disk.flipBit(range.path, range.from + random.below(until - range.from), random.below(8));
    });
    await delay(clock, Math.min(forMs, 1_000));
    for (const other of cut) if (other !== machine) await cluster.start(other.nodeId);
  },
};

function drawOne<T>(all: readonly T[], random: SeededRandom): T | undefined {
  return all[random.below(Math.max(1, all.length))];
}

/** Cuts the power while the first chosen operation is in progress. Does nothing if none comes in time. */
async function losePowerDuring(machine: Machine, { clock, random }: FaultContext, isChosen: Operations): Promise<void> {
  const keep = drawKeepUnsynced(random);
  const state = { isCut: false };
  const interrupts: Operations = (operation, path) => {
    if (!isChosen(operation, path)) return false;
    machine.interrupts = null;
    clock.after(0, () => {
      machine.losePower(keep);
      state.isCut = true;
    });
    return true;
  };
  machine.interrupts = interrupts;
  for (let waitedMs = 0; waitedMs < WAIT_MS && !state.isCut; waitedMs += POLL_EVERY_MS) await delay(clock, POLL_EVERY_MS);
  if (machine.interrupts === interrupts) machine.interrupts = null;
  // Lets a cut happen that was set off in this very moment.
  await delay(clock, 1);
}
