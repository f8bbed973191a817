// Compares what a cluster says about its backup with what the store has (B16 of docs/internals/invariants.md).

import type { BackupDescription } from "@ottla/client";
import type { pb } from "@ottla/protocol";
import { unionOf } from "@ottla/remote";
import { Violation } from "../invariants/violation.ts";
import type { Site } from "./site.ts";
import { isWhole, newestPoint, rangesText, storedLog } from "./stored-log.ts";
import type { World } from "./world.ts";

/**
 * Lets the cluster check its store, and waits until it has repaired what it can and names the rest.
 * @returns its status then
 * @throws Violation
 */
export async function checkedStatus(world: World, site: Site): Promise<BackupDescription> {
  const { checksOften } = world.scenario;
  let status = await site.admin.describeBackup();
  if (!checksOften) await site.admin.repairBackup();
  // The first regular check that ends may have begun earlier.
  for (let left = checksOften ? 2 : 1; left > 0; left -= 1) {
    const before = status.checkedMs;
    await world.until("B16", async () => {
      status = await site.admin.describeBackup();
      return status.checkedMs === before ? `the store is not checked${problemsText(status)}` : null;
    });
  }
  await world.until("B16", async () => {
    status = await site.admin.describeBackup();
    if (status.working) return `the repair has not ended${problemsText(status)}`;
    if (status.problems.length > 0) return whyUnexplained(site, status);
    const why = whyNotRestorable(site);
    if (why !== null) throw new Violation("B16", `the status has no problems, but ${why}`);
    return null;
  });
  return status;
}

/** @throws Violation unless the cluster gets a backup without problems */
export async function checkIntact(world: World, site: Site, invariant: string): Promise<void> {
  const status = await checkedStatus(world, site);
  if (status.problems.length > 0) throw new Violation(invariant, `the backup is damaged${problemsText(status)}`);
}

export function namedOffsets({ problems }: Pick<BackupDescription, "problems">, name: string): pb.OffsetRange[] {
  return unionOf(problems.flatMap(({ topic, partition, offsets }) => (`${topic}-${partition}` === name ? (offsets ?? []) : [])));
}

export function problemsText({ problems }: BackupDescription): string {
  return problems.map(({ topic, partition, reason }) => ` [${topic === null ? "" : `${topic}-${partition}: `}${reason}]`).join("");
}

function whyNotRestorable({ store, image }: Site): string | null {
  const point = newestPoint(store.bucket);
  if (point === null || point.barrier < (image.backup?.point ?? 0)) return "the newest restore point cannot be read";
  for (const [name, log] of point.logs)
    if (!isWhole(log)) return `the restore point ${point.barrier} lacks the offsets ${rangesText(log.unreadable)} of ${name}`;
  return null;
}

/** The only problems that may stay are tiered records that the leader lacks too, with their exact offsets. */
function whyUnexplained(site: Site, status: BackupDescription): string | null {
  let isAnyLost = false;
  for (const { name, remote } of site.partitions) {
    const stored = storedLog(site.store.bucket, remote?.upload, remote?.startOffset ?? 0);
    const named = namedOffsets(status, name);
    // Without its manifest the cluster goes by an earlier one, which may have most offsets.
    const isNamed = stored.isManifestLost ? named.length > 0 : rangesText(named) === rangesText(stored.unreadable);
    if (!isNamed)
      return `the store lacks ${rangesText(stored.unreadable)} of ${name}, but the status names ${rangesText(named)}${problemsText(status)}`;
    const localStart = site.leaderOf(name)?.log.startOffset ?? 0;
    const copied = named.filter(({ from }) => from >= localStart || remote?.tiered !== true);
    if (copied.length > 0) return `the leader of ${name} has ${rangesText(copied)}, and does not upload them again${problemsText(status)}`;
    isAnyLost ||= named.length > 0;
  }
  return isAnyLost ? null : `the store lacks nothing, but the status has problems${problemsText(status)}`;
}
