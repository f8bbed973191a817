import { expect, test } from "vitest";
import { powerFailures, type System, systems } from "../rig.test.kit.ts";
import { KeyedLog } from "./keyed-log.test.kit.ts";

const stride = Number(process.env["SWEEP_STRIDE"]);
const baseSeed = Number(process.env["SWEEP_SEED"]);

/** Compacts twice, the second time up to the log end and with expired tombstones, while records are appended. */
async function play(keyed: KeyedLog): Promise<void> {
  await keyed.open();
  const fill = async (from: number): Promise<void> => {
    for (let n = from; n < from + 16; n++)
      await keyed.append([
        [`k${n % 5}`, n % 7 === 0 ? null : `value ${n}`],
        ["all", `value ${n}`],
      ]);
    await keyed.flush();
  };
  await fill(0);
  await keyed.compact();
  await fill(16);
  await keyed.rig.run(keyed.log.sealSegments());
  await keyed.compact({ deleteRetentionMs: 0 });
  await fill(32);
  await keyed.rig.run(keyed.directory?.close({ brokerEpoch: 1 }) ?? Promise.resolve());
}

async function operationsOf(system: System): Promise<number> {
  const keyed = new KeyedLog(1, {}, { system });
  await play(keyed);
  expect(keyed.rig.fatal).toEqual([]);
  return keyed.rig.disk.count();
}

async function cutAt(
  n: number,
  { system, keep, again, damaged }: { system: System; keep: "none" | "all" | "random"; again: number | null; damaged: boolean },
): Promise<void> {
  const keyed = new KeyedLog(baseSeed + n, {}, { system });
  const { rig } = keyed;
  rig.disk.keepAtFault = keep;
  rig.disk.fault = (_operation, _path, at) => (at === n ? "crash" : undefined);
  await play(keyed).catch(() => undefined);
  rig.restart();
  if (again !== null) {
    rig.disk.keepAtFault = keep;
    rig.disk.fault = (_operation, _path, at) => (at === again ? "crash" : undefined);
    await keyed.open().catch(() => undefined);
    rig.restart(keep);
  }
  if (damaged && (await rig.disk.exists("/data/log/states.journal"))) {
    const { length } = await rig.bytesOf("/data/log/states.journal");
    if (length > 60) rig.disk.flipBit("/data/log/states.journal", length - 5);
  }
  await keyed.crash("all");
  await keyed.check();
  await keyed.append([["k0", "after"]], 9);
  await keyed.flush();
  await keyed.compact({ deleteRetentionMs: 0 });
  await keyed.check();
  expect((await rig.disk.list("/data/log/t-0")).filter((name) => name.endsWith(".cleaned"))).toEqual([]);
}

test.each(powerFailures)(
  "on %s, a power failure at any operation leaves the old segments or the new one, whole (unsynced changes kept: %s)",
  { tags: "slow" },
  async (system, keep) => {
    const operations = await operationsOf(system);
    for (let n = 1; n <= operations; n += stride)
      // Damage of the journal is told from a torn end by its mark, which survives only the end of the process.
      for (const [again, damaged] of [
        [null, false],
        [2 + ((n * 7) % 40), false],
        [null, keep === "all"],
      ] as const)
        await cutAt(n, { system, keep, again, damaged }).catch((error: unknown) => {
          throw new Error(`operation ${n} of ${operations}, then ${again}, ${keep} kept, states damaged: ${damaged}`, { cause: error });
        });
  },
);

test.each(systems)(
  "on %s, damage in a compacted segment is replaced whole or not at all when the power fails",
  { tags: "slow" },
  async (system) => {
    const path = "/data/log/t-0/00000000000000000000.log";
    const scene = async (): Promise<{ keyed: KeyedLog; original: Uint8Array }> => {
      const keyed = new KeyedLog(baseSeed + 1, {}, { system });
      await keyed.open();
      for (let n = 0; n < 40; n++) await keyed.append([[`k${n % 9}`, `value ${n}`]]);
      await keyed.flush();
      const parts: Uint8Array[] = [];
      for (let from = 0; from < 40;) {
        const read = await keyed.rig.run(keyed.log.read({ from, until: 40, maxBytes: 1 << 20 }));
        parts.push(...read.parts);
        from = read.nextOffset;
      }
      await keyed.compact();
      keyed.rig.restart("all");
      keyed.rig.disk.flipBit(path, 100);
      await keyed.open();
      return { keyed, original: Buffer.concat(parts) };
    };
    const mend = async ({ keyed, original }: { keyed: KeyedLog; original: Uint8Array }): Promise<void> => {
      // Reading finds the damage.
      await keyed.batches().catch(() => undefined);
      const [range] = keyed.log.damagedRanges;
      if (range !== undefined) expect(await keyed.rig.run(keyed.log.repair(original, range.from, 0))).toBe(true);
    };
    const whole = await scene();
    await expect(whole.keyed.batches()).rejects.toThrow("are damaged");
    const before = whole.keyed.rig.disk.count();
    await mend(whole);
    const operations = whole.keyed.rig.disk.count() - before;
    await whole.keyed.check();
    for (let n = 1; n <= operations; n += Math.ceil(stride / 4))
      for (const keep of ["none", "all", "random"] as const) {
        const { keyed, original } = await scene();
        const { rig } = keyed;
        const first = rig.disk.count();
        rig.disk.keepAtFault = keep;
        rig.disk.fault = (_operation, _path, at) => (at === first + n ? "crash" : undefined);
        await mend({ keyed, original }).catch(() => undefined);
        keyed.durable = 40;
        await keyed.crash(keep);
        await mend({ keyed, original });
        await keyed.check().catch((error: unknown) => {
          throw new Error(`operation ${n} of ${operations}, ${keep} kept`, { cause: error });
        });
      }
  },
);
