import { Violation } from "../invariants/violation.ts";
import { namedOffsets, problemsText } from "./backup-status.ts";
import { giveUp, neededObjects, recover, spoil } from "./lost-objects.ts";
import type { Stage } from "./stage.ts";
import { rangesText, storedLog } from "./stored-log.ts";

/** The cluster moves to a copy of its store, which often lacks objects. It does not accept one that lacks tiered records (B16). */
export async function moveStore(stage: Stage): Promise<void> {
  const { world, site, workload } = stage;
  await site.untilBackedUp();
  const { partitions, store: former } = site;
  const formerId = site.image.backup?.storeId;
  await site.stop();
  // Requests that were under way still take effect.
  await world.pause(world.scenario.latencyMs);
  const store = (site.store = world.newStore());
  store.copyFrom(former);
  former.onChange = ({ key }) => world.fail(new Violation("B16", `the object ${key} was changed in the previous store`));
  const putBack = spoil(world, store, world.random.below(4) === 0 ? [] : neededObjects(world, store), "deleted");
  const missing = partitions
    .flatMap(({ name, remote }) => (remote?.tiered === true ? { name, ...storedLog(store.bucket, remote.upload, remote.startOffset) } : []))
    .filter(({ unreadable }) => unreadable.length > 0);
  await site.start();
  if (missing.length > 0) {
    await world.until("B16", async () => {
      const status = await site.admin.describeBackup();
      for (const { name, unreadable } of missing) {
        const lacks = `lacks ${rangesText(unreadable)} of ${name}`;
        if (site.image.backup?.storeId !== formerId) throw new Violation("B16", `a store was accepted that ${lacks}`);
        if (rangesText(namedOffsets(status, name)) !== rangesText(unreadable))
          return `the new store ${lacks}, but the status does not say so${problemsText(status)}`;
      }
      return null;
    });
    await workload.checkReadable(site, "B16");
    if (world.random.below(2) === 0) putBack();
    else await giveUp(stage);
  }
  await world.until("B16", () => (site.image.backup?.storeId === formerId ? "the new store is not accepted" : null));
  await recover(stage, putBack);
}
