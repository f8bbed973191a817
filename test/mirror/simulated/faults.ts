import assert from "node:assert";
import type { TwoClusters } from "./two-clusters.ts";

export function pick<T>({ random }: TwoClusters, items: readonly T[]): T {
  const item = items[random.below(items.length)];
  assert(item !== undefined);
  return item;
}

/** Injects one fault into a node or a link of either cluster, and ends it after some seconds. */
export async function disturbCluster(both: TwoClusters): Promise<void> {
  const { cluster } = pick(both, [both.source, both.target]);
  const machine = pick(both, cluster.machines);
  const mirror = pick(both, cluster.programMachines).hostName;
  const faults: (() => unknown)[] = [
    () => machine.kill(),
    () => machine.stop(),
    () => machine.freeze(),
    () => machine.losePower("random"),
    () => cluster.machines.forEach((each) => each.losePower("random")),
    // The mirror still reaches a leader that is being replaced.
    () => cluster.machines.forEach(({ hostName }) => hostName !== machine.hostName && cluster.links.cut(machine.hostName, hostName)),
    () => cluster.cutOff(mirror, true),
    () => cluster.delay(mirror, 300),
    () => cluster.links.reset(mirror, machine.hostName),
  ];
  await pick(both, faults)();
  cluster.links.apply();
  await both.pause(both.random.below(4_000));
  await both.heal();
}

/** Restarts or freezes the mirror, or runs a second one for a while. */
export async function disturbMirror(both: TwoClusters): Promise<void> {
  const sites = [both.source, both.target];
  const fault = pick(both, ["kill", "freeze", "none"]);
  if (fault === "kill") both.kill();
  if (fault === "freeze") for (const site of sites) site.programMachine(0).freeze();
  if (both.random.below(2) === 0) both.start(1);
  await both.pause(both.random.below(2_000));
  if (fault === "kill") both.start();
  if (fault === "freeze") for (const site of sites) site.thaw(0);
  await both.pause(both.random.below(2_000));
  both.kill(1);
}
