import { Violation } from "../invariants/violation.ts";
import { ARCHIVE_TOPIC } from "../load/archivist.ts";
import { pick, sample } from "../pick.ts";
import { checkedStatus, checkIntact, namedOffsets, problemsText } from "./backup-status.ts";
import type { Stage } from "./stage.ts";
import { newestPoint } from "./stored-log.ts";
import type { WatchedStore } from "./watched-store.ts";
import type { World } from "./world.ts";

const MAX_LOST_OBJECTS = 3;
/** What a lost manifest referred to is examined only once it is replaced, so there can be more to give up. */
const MAX_ROUNDS = 3;

/** Objects of the backup are deleted or damaged. The cluster uploads again what it has, and names the rest (B16). */
export async function loseObjects(stage: Stage): Promise<void> {
  const { world, site, workload } = stage;
  const { random } = world;
  const { store } = site;
  await site.untilBackedUp();
  const target = pick(random, ["records", "records", "records", "records", "point", "claims"]);
  if (target === "claims") {
    world.trace.note("the claims are lost");
    for (const key of store.bucket.keys("claims/")) store.bucket.delete(key);
    await workload.write(site);
    await site.untilBackedUp("B16");
    return await checkIntact(world, site, "B16");
  }
  const keys = target === "point" ? store.bucket.keys("points/").slice(-1) : neededObjects(world, store);
  const putBack = spoil(world, store, keys, pick(random, ["deleted", "deleted", "damaged"]));
  // Leaders then no longer remember their manifests.
  if (random.below(2) === 0) await site.restart();
  if (random.below(2) === 0) await workload.write(site);
  await recover(stage, putBack);
}

/** Some of the objects that the newest restore point needs. */
export function neededObjects({ random }: World, { bucket }: WatchedStore): string[] {
  const logs = [...(newestPoint(bucket)?.logs.values() ?? [])];
  return sample(random, [...new Set(logs.flatMap(({ keys }) => [...keys]))], 1 + random.below(MAX_LOST_OBJECTS));
}

/** @returns a function that puts the objects back */
export function spoil(world: World, { bucket, url }: WatchedStore, keys: readonly string[], how: "deleted" | "damaged"): () => void {
  const copies = keys.map((key) => ({ key, bytes: Uint8Array.from(bucket.get(key) ?? []) }));
  for (const { key, bytes } of copies) {
    world.trace.note(`${key} in ${url} is ${how}`);
    if (how === "deleted") bucket.delete(key);
    else bucket.damage(key, key.startsWith("points/") ? undefined : world.random.below(bytes.length));
  }
  return () => {
    world.trace.note("the objects are put back");
    for (const { key, bytes } of copies) {
      bucket.delete(key);
      bucket.put(key, bytes, Math.floor(world.driver.clock.wallMs()));
    }
  };
}

/** Does what an operator would about the offsets that the status names: puts their objects back, or gives them up (B18). */
export async function recover(stage: Stage, putBack: () => void): Promise<void> {
  const { world, site, workload } = stage;
  let status = await checkedStatus(world, site);
  if (status.problems.length === 0) return await workload.checkAll(site, "B16");
  await workload.checkReadable(site, "B16");
  if (world.random.below(3) === 0) {
    putBack();
    await site.admin.repairBackup();
    await checkIntact(world, site, "B16");
    return await workload.checkAll(site, "B16");
  }
  for (let round = 0; status.problems.length > 0; round += 1) {
    if (round === MAX_ROUNDS) throw new Violation("B18", `the loss was accepted ${round} times, but remains${problemsText(status)}`);
    await giveUp(stage);
    status = await checkedStatus(world, site);
  }
  await workload.checkAll(site, "B18");
}

export async function giveUp({ world, site, workload }: Stage): Promise<void> {
  const problems = await site.admin.acceptBackupLoss({ topic: ARCHIVE_TOPIC });
  world.trace.note(`the operator gives up ${JSON.stringify(problems.map(({ partition, offsets }) => ({ partition, ...offsets })))}`);
  for (const { name } of site.partitions) for (const range of namedOffsets({ problems }, name)) workload.records.mayLose(name, range);
}
