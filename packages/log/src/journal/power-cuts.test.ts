import { DiskError, SeededRandom } from "@ottla/host";
import { expect, test } from "vitest";
import { batchOf, powerFailures, Rig, type System } from "../rig.test.kit.ts";
import { append, deleteTo, expectRecovered, Model, resetTo, type Stage, tight, truncateTo } from "../script.test.kit.ts";

const stride = Number(process.env["SWEEP_STRIDE"]);
const baseSeed = Number(process.env["SWEEP_SEED"]);
const names = ["a-0", "a-1", "b-0"];
/** Room for a few frames, so that the files change places and are trimmed all the time. */
const JOURNAL_BYTES = 2400;

function newRig(seed: number, system: System): Rig {
  const rig = new Rig(seed, { system, maxOpenFiles: 2 });
  const random = new SeededRandom(seed);
  rig.disk.latencyMs = (operation) => (operation === "sync" ? random.below(4) : 0);
  return rig;
}

async function openStages(rig: Rig, models: Model[]): Promise<Stage[]> {
  const directory = await rig.open();
  await rig.run(directory.useJournal(JOURNAL_BYTES));
  const stages: Stage[] = [];
  for (const [at, model] of models.entries()) stages.push({ rig, model, directory, log: await rig.openLog(directory, names[at], tight) });
  return stages;
}

async function acknowledge({ rig, log, model }: Stage): Promise<void> {
  await rig.run(log.whenDurable(log.endOffset));
  model.durable = log.endOffset;
}

/** A write that is too large for this journal. */
function appendBulk({ log, model }: Stage, epoch: number): void {
  const batch = batchOf("bulk", 1, { valueBytes: JOURNAL_BYTES });
  const { baseOffset } = log.append(batch, epoch);
  model.batches.push({ baseOffset, nextOffset: baseOffset + 1, epoch, bytes: Buffer.from(batch).toString("latin1") });
}

async function recreate(stage: Stage): Promise<void> {
  const { rig, directory, log, model } = stage;
  Object.assign(model, { durable: 0, startConfirmed: 0 });
  await rig.run(directory.removeLog(log.name));
  Object.assign(model, new Model());
  stage.log = await rig.openLog(directory, log.name, tight);
}

/** Changes three logs at random. All batches have one size, so a stale entry would fit wherever it was replayed. */
async function play(rig: Rig, models: Model[], seed: number): Promise<void> {
  const random = new SeededRandom(seed);
  const stages = await openStages(rig, models);
  for (let step = 0; step < 50; step++) {
    const stage = stages[random.below(stages.length)] as Stage;
    const { log } = stage;
    const epoch = Math.floor(step / 25);
    const within = log.startOffset + random.below(log.endOffset - log.startOffset + 1);
    const action = random.below(20);
    if (action < 14) append(stage, `step ${step}`, 1, epoch);
    else if (action === 14) appendBulk(stage, epoch);
    else if (action < 17) await truncateTo(stage, within);
    else if (action === 17) await acknowledge(stage).then(() => deleteTo(stage, within));
    else if (action === 18) await resetTo(stage, log.endOffset + 1);
    else await recreate(stage);
    if (random.below(2) === 0) await acknowledge(stage);
    else await rig.run(stage.log.whenWritten(stage.log.endOffset));
  }
  for (const stage of stages) await acknowledge(stage);
  await rig.run((stages[0] as Stage).directory.close({ brokerEpoch: 1 }));
}

/** Plays a seed once for each of its disk operations, which `fault` hits, and then cuts the power. Every other recovery is cut too. */
async function sweep(
  seed: number,
  system: System,
  keep: "none" | "all" | "random",
  fault: (operation: string, path: string) => DiskError | "crash",
) {
  const newModels = () => names.map(() => new Model());
  const whole = newRig(seed, system);
  await play(whole, newModels(), seed);
  expect(whole.fatal).toEqual([]);
  for (let n = 1 + (seed % stride); n <= whole.disk.count(); n += stride) {
    const rig = newRig(seed, system);
    const models = newModels();
    rig.disk.keepAtFault = keep;
    rig.disk.fault = (operation, path, at) => (at === n ? fault(operation, path) : undefined);
    await play(rig, models, seed).catch(() => undefined);
    rig.restart(keep);
    if (n % 2 === 0) {
      rig.disk.fault = (_operation, _path, at) => (at === 10 + ((n * 7) % 60) ? "crash" : undefined);
      await openStages(rig, models).catch(() => undefined);
      rig.restart(keep);
    }
    for (const stage of await openStages(rig, models)) {
      await expectRecovered(stage).catch((error: unknown) => {
        throw new Error(`seed ${seed}, operation ${n}, log ${stage.log.name}`, { cause: error });
      });
      expect(stage.log.relaxedDurability, "a torn end of the journal is not taken for damage").toBe(false);
    }
  }
}

test.each(powerFailures.map((failure, at) => [...failure, baseSeed + at + 1] as const))(
  "on %s, a power failure at any operation loses nothing acknowledged and brings nothing back (unsynced changes kept: %s)",
  { tags: "slow" },
  (system, keep, seed) => sweep(seed, system, keep, () => "crash"),
);

test.each([
  ["EIO", baseSeed + 6],
  ["ENOSPC", baseSeed + 7],
])(
  "a disk operation that fails with %s before a power failure loses nothing acknowledged and brings nothing back",
  { tags: "slow" },
  (code, seed) => sweep(seed, "linux", "random", (operation, path) => new DiskError(operation, path, code)),
);
