import { emptyDisk } from "../faults/inject.ts";
import { DATA_DIRECTORY } from "../machine/machine.ts";
import { pick, sample } from "../pick.ts";
import { checkIntact } from "./backup-status.ts";
import type { Stage } from "./stage.ts";

const LOG_DIRECTORY = `${DATA_DIRECTORY}/log`;

/** All replicas of some partitions lose their records, or the newer ones. The partitions continue with all that was uploaded (B15). */
export async function loseReplicas({ world, site, workload }: Stage): Promise<void> {
  const { random, scenario } = world;
  const replicas = sample(random, site.partitions, 1).flatMap(({ record }) => record.replicas);
  const victims = replicas.map((nodeId) => site.cluster.machine(nodeId));
  // The controllers must survive.
  const loses = victims.length < scenario.nodes ? pick(random, ["logs", "disk", "newer data"]) : "logs";
  const copies = new Map(victims.map((machine) => [machine, machine.host.disk.takeSnapshot()]));
  await site.untilBackedUp();
  await workload.write(site);
  if (random.below(2) === 0) await site.untilBackedUp();

  world.trace.note(`nodes ${replicas.join(", ")} lose their ${loses}`);
  for (const { name, record, remote } of site.partitions)
    if (record.replicas.every((nodeId) => replicas.includes(nodeId))) workload.records.mayLoseEnd(name, remote?.upload?.endOffset ?? 0);
  for (const machine of victims) machine.kill();
  await world.pause(random.below(3_000));
  await site.start(async (host, machine) => {
    const copy = copies.get(machine);
    machine.logs.clear();
    if (loses === "disk") return await emptyDisk(host);
    if (loses === "logs" || copy === undefined) return await host.disk.removeDirectory(LOG_DIRECTORY);
    host.disk.restoreSnapshot(copy);
    await machine.logs.loadFromDisk(host.disk, LOG_DIRECTORY);
  });
  await workload.checkAll(site, "B15");
  await workload.write(site);
  await site.untilBackedUp("B15");
  await checkIntact(world, site, "B15");
  await workload.checkAll(site, "B15");
}
