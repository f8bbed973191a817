import { Violation } from "../invariants/violation.ts";
import { ARCHIVE_TOPIC } from "../load/archivist.ts";
import { pick } from "../pick.ts";
import { checkIntact, problemsText } from "./backup-status.ts";
import { RETENTION_MS } from "./incident-scenario.ts";
import { Site } from "./site.ts";
import type { Stage } from "./stage.ts";
import { barrierOfPoint } from "./watched-store.ts";

/** A cluster looks at its store four times in the retention time, and a request that it has sent by then still takes effect. */
const NOTICED_WITHIN_MS = RETENTION_MS / 4 + 1_000;

/**
 * A copy of all disks is started on the same store, and deletes the tiered topic. Both clusters notice each other, and neither deletes
 * until the original takes the store over (B14).
 */
export async function cloneCluster({ world, site, workload }: Stage): Promise<void> {
  const { random, driver, trace } = world;
  const { store } = site;
  const original = pick(random, ["keeps running", "keeps running", "starts first", "starts later", "starts at the same time"]);
  trace.note(`the cluster is cloned, and the original ${original}`);
  // Restore points then expire one after the other, so the clone has something to delete from its start on.
  for (let passedMs = 0; passedMs <= RETENTION_MS; passedMs += RETENTION_MS / 4) {
    await site.admin.alterConfigs([{ resource: { topic: ARCHIVE_TOPIC }, set: { "max.message.bytes": `${2 ** 20 + passedMs}` } }]);
    await world.pause(RETENTION_MS / 4);
  }
  await site.untilBackedUp();
  if (original !== "keeps running") await site.stop();
  const clone = new Site(world, "the clone", store);
  for (const { nodeId, host } of site.machines) clone.cluster.machine(nodeId).boot().disk.restoreSnapshot(host.disk.takeSnapshot());

  let firstWriteMs = Infinity;
  let isTakenOver = false;
  store.onChange = ({ by, key, isRemoval }) => {
    const nowMs = driver.clock.monotonicMs();
    if (by === clone.name) firstWriteMs = Math.min(firstWriteMs, nowMs);
    if (!isRemoval || key.startsWith("claims/")) return;
    if (by === clone.name || (!isTakenOver && nowMs > firstWriteMs + NOTICED_WITHIN_MS))
      world.fail(new Violation("B14", `${by} removed ${key}, although another copy of the cluster uses the store`));
  };
  if (original === "starts first") {
    await site.start();
    await site.untilBackedUp();
  }
  await Promise.all([clone.start(), original === "starts at the same time" ? site.start() : null]);
  await world.until("B14", () => (firstWriteMs < Infinity ? null : "the clone has left no trace in the store"));
  const startLater = (): Promise<void> => world.pause(random.below(RETENTION_MS / 4)).then(() => site.start());
  await Promise.all([clone.admin.deleteTopics([ARCHIVE_TOPIC]), original === "starts later" ? startLater() : null]);
  // Two quiet clusters must notice each other too.
  if (random.below(2) === 0) await workload.write(site);
  await world.pause(2 * RETENTION_MS);
  for (const { name, admin } of [site, clone]) {
    const status = await admin.describeBackup();
    if (status.problems.length + status.warnings.length === 0) throw new Violation("B14", `${name} does not report the other copy`);
  }
  await workload.checkAll(site, "B14");

  if (random.below(2) === 0) {
    trace.note("the clone takes the store over by mistake");
    await clone.admin.takeOverBackup({ acceptLoss: true });
    await world.pause(2 * RETENTION_MS);
  }
  clone.destroy();
  // Its last requests may still take effect.
  await world.pause(1_000);
  trace.note("the original takes the store over");
  isTakenOver = true;
  // After a compaction the cluster cannot prove that it has all of the clone's records, and asks for consent.
  const isInDoubt = problemsText(await site.admin.describeBackup()).includes("that only the other cluster may have");
  await site.admin.takeOverBackup({ acceptLoss: isInDoubt });
  await world.until("B14", async () => {
    const status = await site.admin.describeBackup();
    const isDone = !status.working && status.problems.length + status.warnings.length === 0;
    return isDone ? null : `the take-over has not ended${problemsText(status)} ${status.warnings.join(" ")}`;
  });
  const { point: firstOwn = 0 } = site.image.backup ?? {};
  await workload.write(site);
  await world.until("B11", () => {
    const [oldest = ""] = store.bucket.keys("points/");
    const { floor, collectedFloor } = site.image.backup ?? {};
    return barrierOfPoint(oldest) >= firstOwn && floor === collectedFloor ? null : "the points from before the take-over are not collected";
  });
  await checkIntact(world, site, "B14");
  await workload.checkAll(site, "B14");
  store.onChange = null;
}
