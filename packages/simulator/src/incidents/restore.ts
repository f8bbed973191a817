import { diskForPrograms } from "@ottla/host";
import { restoreCluster, type RestoredCluster } from "@ottla/node";
import { unionOf } from "@ottla/remote";
import { NODE_PORT } from "../cluster/settings.ts";
import { Violation } from "../invariants/violation.ts";
import { DATA_DIRECTORY } from "../machine/machine.ts";
import { pick } from "../pick.ts";
import { checkIntact } from "./backup-status.ts";
import { neededObjects, spoil } from "./lost-objects.ts";
import { Site } from "./site.ts";
import type { Stage } from "./stage.ts";
import { newestPoint, rangesText } from "./stored-log.ts";
import type { WatchedStore } from "./watched-store.ts";
import type { World } from "./world.ts";

/**
 * The cluster is lost, and the workload continues on one that is restored with a store of its own (B13). If the backup has lost objects
 * too, the restore must be told to accept that, and leaves out exactly their offsets (B18).
 */
export async function restoreAndContinue(stage: Stage): Promise<void> {
  const { world, workload, site: lost } = stage;
  const { random } = world;
  const source = lost.store;
  if (random.below(2) === 0) await workload.leaveTransactionOpen(lost);
  await lost.untilBackedUp();
  lost.destroy();
  // Requests that were under way still take effect.
  await world.pause(world.scenario.latencyMs);
  source.onChange = ({ key }) => world.fail(new Violation("B13", `after the restore, the object ${key} of the source was changed`));
  const acceptLoss = random.below(3) > 0;
  if (acceptLoss) spoil(world, source, neededObjects(world, source), pick(random, ["deleted", "damaged"]));
  const logs = [...(newestPoint(source.bucket)?.logs ?? [])];
  if (logs.some(([, { unreadable }]) => unreadable.length > 0)) await checkRejected(world, source);

  const site = (stage.site = new Site(world, "the restored cluster", world.newStore(), workload.observer));
  const { missing } = await restore(world, source, site, { acceptLoss });
  for (const [name, { unreadable, isManifestLost }] of logs) {
    const own = missing.filter(({ topic, partition }) => `${topic}-${partition}` === name);
    const named = unionOf(own.map(({ fromOffset, untilOffset }) => ({ from: fromOffset, until: untilOffset })));
    // Without its manifest the restore goes by an earlier one, which may have most offsets.
    if (!isManifestLost && rangesText(named) !== rangesText(unreadable))
      throw new Violation("B18", `the backup lacks ${rangesText(unreadable)} of ${name}, but the restore names ${rangesText(named)}`);
    for (const range of named) workload.records.mayLose(name, range);
  }
  world.trace.note(`the restore leaves out ${JSON.stringify(missing)}`);
  const invariant = missing.length > 0 ? "B18" : "B13";
  await site.start();
  await workload.checkAll(site, invariant);
  await workload.write(site);
  await site.untilBackedUp(invariant);
  await checkIntact(world, site, invariant);
  await workload.checkAll(site, invariant);
  // A later incident may stop any node.
  await world.until("L16", () => {
    const allVote = site.image.voters.length === site.machines.length;
    const isInSync = site.partitions.every(({ record }) => record.isr.length === record.replicas.length);
    return allVote && isInSync ? null : "not all nodes of the restored cluster vote and are in sync";
  });
}

async function checkRejected(world: World, source: WatchedStore): Promise<void> {
  const site = new Site(world, "the first attempt", world.newStore());
  const hasFailed = await restore(world, source, site, { acceptLoss: false }).then(
    () => false,
    () => true,
  );
  site.destroy();
  if (!hasFailed) throw new Violation("B18", "a backup that lacks records was restored, although nobody has accepted the loss");
}

async function restore(world: World, source: WatchedStore, site: Site, options: { acceptLoss: boolean }): Promise<RestoredCluster> {
  const { initialNodeIds } = site.cluster;
  const machine = site.cluster.machine(1 + world.random.below(initialNodeIds.length));
  const host = machine.boot();
  world.trace.note(`${source.url} is restored onto node ${machine.nodeId} of ${site.name}`);
  const restored = await restoreCluster({
    ...options,
    host: { ...host, disk: diskForPrograms(host) },
    logger: world.trace.logger("restore"),
    from: source.url,
    dataDir: DATA_DIRECTORY,
    nodeId: machine.nodeId,
    address: { host: machine.hostName, port: NODE_PORT },
    voters: [...initialNodeIds],
    remoteStorageUrl: site.store.url,
  });
  host.crash({ keep: "none" });
  return restored;
}
