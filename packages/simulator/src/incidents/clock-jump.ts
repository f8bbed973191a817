import { choosePoint } from "@ottla/remote";
import { Violation } from "../invariants/violation.ts";
import { pick } from "../pick.ts";
import { checkIntact } from "./backup-status.ts";
import { INTERVAL_MS, RETENTION_MS } from "./incident-scenario.ts";
import type { Stage } from "./stage.ts";
import { barrierOfPoint } from "./watched-store.ts";

const MONTH_MS = 30 * 24 * 3_600_000;
/** A point is stored within this time of its barrier. */
const STORED_WITHIN_MS = 1_000;
/** With this gain in each interval, a clock is soon far ahead although no pause between two barriers looks long. */
const GAIN_MS = RETENTION_MS / 8;

/** Clocks are wrong for a while. No restore point expires early, which the store checks, and no time chooses a later one (B17). */
export async function jumpClocks(stage: Stage): Promise<void> {
  const { world, site, workload } = stage;
  const { random } = world;
  // A store in a directory has the clock of the nodes' machine.
  const wrong = pick(random, ["nodes", "nodes", "some nodes", "store", "nodes and store", "nodes and store", "fast nodes", "fast nodes"]);
  const machines = site.machines.filter(() => wrong !== "store" && (wrong !== "some nodes" || random.below(2) === 0));
  const setError = (errorMs: number): void => {
    world.trace.note(`the clocks of ${wrong} are off by ${errorMs} ms`);
    for (const machine of machines) machine.wallOffsetMs = errorMs;
    if (wrong.endsWith("store")) site.stores.clockErrorMs = errorMs;
  };
  const jump = async (errorMs: number): Promise<void> => {
    const restarts = random.below(2) === 0;
    if (restarts) await site.stop();
    setError(errorMs);
    if (restarts) await site.start();
    for (let left = 1 + random.below(3); left > 0; left -= 1) {
      await workload.write(site);
      await site.untilBackedUp();
      await checkChoices(stage);
    }
  };
  // Only the number of barriers tells the time then, and they come a little faster than their interval.
  if (wrong === "nodes and store") site.store.minAgeMs = RETENTION_MS * 0.75;
  if (wrong === "fast nodes") {
    for (let errorMs = GAIN_MS; errorMs <= 1.5 * RETENTION_MS; errorMs += GAIN_MS) {
      setError(errorMs);
      await (errorMs % (3 * GAIN_MS) === 0 ? workload.write(site) : world.pause(INTERVAL_MS));
    }
    setError(0);
  } else {
    await jump(pick(random, [MONTH_MS, -MONTH_MS]));
    await jump(0);
  }
  await checkIntact(world, site, "B17");
  await workload.checkAll(site, "B17");
}

async function checkChoices({ world, site }: Stage): Promise<void> {
  const { bucket, url, pointTimes } = site.store;
  const keys = bucket.keys("points/");
  const storedMs = new Map(keys.map((key) => [barrierOfPoint(key), pointTimes.get(key) ?? Infinity]));
  // Its requests take no time, so the store does not change meanwhile.
  const store = site.stores.open(url);
  const { signal } = new AbortController();
  const newest = await choosePoint(store, {}, signal);
  if (newest.barrier !== Math.max(...storedMs.keys()))
    throw new Violation("B17", `the restore point ${newest.barrier} counts as the newest`);
  // If the oldest point has a wrong time already, the store looks like a copy that was made later.
  const [oldest = ""] = keys;
  if (Math.abs(Number(oldest.split("-")[1]) - (pointTimes.get(oldest) ?? 0)) > STORED_WITHIN_MS) return;
  for (const untilMs of [...storedMs.values(), world.driver.clock.wallMs()]) {
    const chosen = await choosePoint(store, { untilMs }, signal).catch(() => null);
    const lateMs = chosen === null ? 0 : (storedMs.get(chosen.barrier) ?? Infinity) - untilMs;
    if (lateMs > STORED_WITHIN_MS)
      throw new Violation("B17", `a time chooses the restore point ${chosen?.barrier}, which was stored ${Math.round(lateMs)} ms after it`);
  }
}
