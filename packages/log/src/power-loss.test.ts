import { expect, test } from "vitest";
import { powerFailures, Rig, type System, systems } from "./rig.test.kit.ts";
import { append, durable, expectRecovered, Model, openStage, play } from "./script.test.kit.ts";

const stride = Number(process.env["SWEEP_STRIDE"]);
const baseSeed = Number(process.env["SWEEP_SEED"]);

async function operationsOf(seed: number, system: System = "linux"): Promise<number> {
  const rig = new Rig(seed, { system });
  await play(rig, new Model());
  expect(rig.fatal).toEqual([]);
  return rig.disk.count();
}

/**
 * Cuts the power during the n-th operation, restarts and checks the recovered log. With `again` the power also fails during that operation
 * of the recovery.
 */
async function cutAt(
  n: number,
  options: { seed: number; system?: System; keep: "none" | "all" | "random"; again?: number; ignoreSyncs?: boolean },
): Promise<void> {
  const rig = new Rig(baseSeed + options.seed, { system: options.system ?? "linux" });
  const model = new Model();
  rig.disk.keepAtFault = options.keep;
  rig.disk.ignoreSyncs = options.ignoreSyncs ?? false;
  rig.disk.fault = (_operation, _path, at) => (at === n ? "crash" : undefined);
  const failed = await play(rig, model).then(
    () => null,
    (error: unknown) => error,
  );
  // If the n-th operation fails by itself, such as opening a missing file, no power failure happens.
  if (!rig.host.crashed) expect(failed).toBe(null);
  rig.restart();
  if (options.again !== undefined) {
    const { again } = options;
    rig.disk.keepAtFault = options.keep;
    rig.disk.fault = (_operation, _path, at) => (at === again ? "crash" : undefined);
    await openStage(rig, model).catch(() => undefined);
    rig.restart(options.keep);
  }
  const stage = await openStage(rig, model);
  await expectRecovered(stage);
  model.batches = model.batches.filter((batch) => batch.nextOffset <= stage.log.endOffset);
  if (model.batches.length === 0) model.startRequested = model.startConfirmed = stage.log.startOffset;
  model.epochConfirmed = null;
  append(stage, "after", 2, 9);
  await durable(stage);
  await expectRecovered(stage);
}

test.each(powerFailures)(
  "on %s, no durable batch is lost when the power fails at any operation (unsynced changes kept: %s)",
  { tags: "slow" },
  async (system, keep) => {
    const operations = await operationsOf(1, system);
    for (let n = 1; n <= operations; n += stride) {
      for (const seed of keep === "random" ? [n, n + 10_000, n + 20_000] : [n]) {
        await cutAt(n, { seed, system, keep }).catch((error: unknown) => {
          throw new Error(`operation ${n} of ${operations}, seed ${seed}, ${keep} kept`, { cause: error });
        });
      }
    }
  },
);

test.each(systems)("on %s, no durable batch is lost when the power fails again during recovery", { tags: "slow" }, async (system) => {
  const operations = await operationsOf(1, system);
  for (let n = 5; n <= operations; n += stride) {
    const again = 2 + ((n * 7) % 40);
    await cutAt(n, { seed: n, system, keep: "random", again }).catch((error: unknown) => {
      throw new Error(`operation ${n} of ${operations}, then ${again}`, { cause: error });
    });
  }
});

test("the same test finds lost batches when the disk ignores syncs", { tags: "slow" }, async () => {
  const operations = await operationsOf(1);
  let found = 0;
  for (let n = 10; n <= operations; n += 10) await cutAt(n, { seed: n, keep: "none", ignoreSyncs: true }).catch(() => found++);
  expect(found).toBeGreaterThan(operations / 20);
});
