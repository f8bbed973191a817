import { DiskError } from "@ottla/host";
import { expect, test } from "vitest";
import { LogFailedError } from "./errors.ts";
import { batchOf, contentOf, Rig } from "./rig.test.kit.ts";
import { expectRecovered, Model, openStage, play } from "./script.test.kit.ts";

const stride = Number(process.env["SWEEP_STRIDE"]);
const baseSeed = Number(process.env["SWEEP_SEED"]);
const changing = new Set(["write", "sync", "truncate", "syncDirectory", "rename", "remove", "makeDirectory", "open"]);

test.each(["EIO", "ENOSPC"])(
  "no confirmed change is lost when any operation fails with %s and a power failure follows",
  { tags: "slow" },
  async (code) => {
    const operations = await (async () => {
      const rig = new Rig();
      await play(rig, new Model());
      return rig.disk.count();
    })();
    for (let n = 1; n <= operations; n += stride) {
      for (const keep of ["none", "random"] as const) {
        const rig = new Rig(baseSeed + n);
        const model = new Model();
        rig.disk.fault = (operation, path, at) => (at === n && changing.has(operation) ? new DiskError(operation, path, code) : undefined);
        await play(rig, model).catch(() => undefined);
        rig.restart(keep);
        const stage = await openStage(rig, model);
        await expectRecovered(stage).catch((error: unknown) => {
          throw new Error(`operation ${n} of ${operations}, ${keep} kept`, { cause: error });
        });
      }
    }
  },
);

test("after a failed write the log drops its batches and refuses appends, but can be read", async () => {
  const rig = new Rig();
  const log = await rig.openLog(await rig.open());
  log.append(batchOf("kept"), 0);
  await rig.run(log.whenDurable(1));
  const before = await contentOf(rig, log);
  rig.disk.fault = (operation, path) =>
    operation === "write" && path.endsWith(".log") ? new DiskError(operation, path, "EIO") : undefined;
  log.append(batchOf("lost"), 1);
  const waiting = [log.whenWritten(2), log.whenDurable(2)].map((promise) => expect(promise).rejects.toThrow(LogFailedError));
  expect(log.endOffset).toBe(2);
  await rig.run(Promise.all(waiting));
  expect([log.endOffset, log.writtenOffset, log.durableOffset, log.pendingBytes, log.lastEpoch]).toEqual([1, 1, 1, 0, 1]);
  expect(() => log.append(batchOf("more"), 1)).toThrow(log.failure?.message ?? "no failure");
  expect(log.failure?.message).toContain("/data/log/t-0");
  expect(await contentOf(rig, log)).toEqual(before);
  expect(rig.fatal).toEqual([]);
});

test("the error for a full disk names the log and the free bytes, and appends work again once there is space", async () => {
  const rig = new Rig(1, { capacityBytes: 100_000 });
  const log = await rig.openLog(await rig.open());
  const filler = await rig.disk.open("/filler", "create");
  log.append(batchOf("a"), 0);
  await rig.run(log.whenDurable(1));
  const { freeBytes } = await rig.disk.space("/data");
  await filler.write([new Uint8Array(freeBytes - 1_000)], 0);
  log.append(batchOf("b", 1, { valueBytes: 5_000 }), 0);
  await expect(rig.run(log.whenDurable(2))).rejects.toThrow(/Cannot append 5\d+ bytes to \/data\/log\/t-0: ENOSPC; \d+ bytes are free/);
  await expect(rig.run(log.reopen())).resolves.toBeUndefined();
  log.append(batchOf("c", 1, { valueBytes: 5_000 }), 0);
  await expect(rig.run(log.whenDurable(2))).rejects.toThrow("ENOSPC");
  await filler.truncate(0);
  await rig.run(log.reopen());
  expect([log.failure, log.endOffset]).toEqual([null, 1]);
  log.append(batchOf("d"), 0);
  await rig.run(log.whenDurable(2));
  const content = await contentOf(rig, log);
  rig.restart();
  expect(await contentOf(rig, await rig.openLog(await rig.open()))).toEqual(content);
});

test("a failed sync is never repeated: the log refuses appends, and onFatal is called", async () => {
  const rig = new Rig();
  const log = await rig.openLog(await rig.open());
  log.append(batchOf("a"), 0);
  rig.disk.failNext("sync", "EIO");
  rig.disk.failNext("sync", "EIO");
  await expect(rig.run(log.whenDurable(1))).rejects.toThrow(LogFailedError);
  expect(rig.fatal.length).toBe(1);
  await expect(rig.run(log.reopen())).rejects.toThrow("cannot be retried");
  expect(log.durableOffset).toBe(0);
});

test("a file whose sync fails while its log is reopened is not synced again when it is closed", async () => {
  const rig = new Rig();
  const directory = await rig.open();
  const log = await rig.openLog(directory);
  log.append(batchOf("a"), 0);
  await rig.run(log.whenDurable(1));
  rig.disk.failNext("write", "EIO");
  log.append(batchOf("b"), 0);
  await expect(rig.run(log.whenDurable(2))).rejects.toThrow(LogFailedError);
  let syncs = 0;
  rig.disk.fault = (operation, path) =>
    operation === "sync" && path.endsWith(".log") && ++syncs === 1 ? new DiskError(operation, path, "EIO") : undefined;

  await expect(rig.run(log.reopen())).rejects.toThrow("a failed sync cannot be repeated");
  await rig.run(directory.close());

  expect({ syncs, fatalErrors: rig.fatal.length }).toEqual({ syncs: 1, fatalErrors: 1 });
});

test("once a log is closed, a power failure brings back no part of a failed write", async () => {
  for (let seed = 1; seed <= 4; seed++) {
    const rig = new Rig(seed);
    const directory = await rig.open();
    const log = await rig.openLog(directory);
    const kept = batchOf("kept");
    log.append(kept, 0);
    await rig.run(log.flush());
    rig.disk.failNext("write", "EIO");
    log.append(batchOf("failed", 1, { valueBytes: 5_000 }), 0);
    await expect(rig.run(log.whenDurable(2))).rejects.toThrow(LogFailedError);
    await rig.run(directory.close());
    rig.restart("random");
    expect(await rig.bytesOf("/data/log/t-0/00000000000000000000.log"), `disk ${seed}`).toHaveLength(kept.length);
  }
});

test("with appendsMayUseReserve, appends on a full disk use up the reserve file in steps, and it is refilled once there is space", async () => {
  const rig = new Rig(1, { capacityBytes: 16 << 20, appendsMayUseReserve: true });
  const log = await rig.openLog(await rig.open());
  const reservedBytes = async (): Promise<number> => {
    const file = await rig.disk.open("/data/log/reserve.space", "read");
    try {
      return await file.size();
    } finally {
      await file.close();
    }
  };
  await rig.host.clock.advance(1_000);
  expect(await reservedBytes()).toBe(4 << 20);
  rig.disk.fill();
  for (let at = 0; at < 3; at++) {
    log.append(batchOf("a", 1, { valueBytes: 300_000 }), 0);
    await rig.run(log.whenDurable(at + 1));
  }
  expect([log.failure, await reservedBytes()]).toEqual([null, 3 << 20]);
  rig.disk.unfill();
  await rig.host.clock.advance(1_000);
  expect(await reservedBytes()).toBe(4 << 20);
});

test("freeSpace.low is true while the free space is below the limit", { tags: "slow" }, async () => {
  const rig = new Rig(1, { capacityBytes: 100 << 20, minFreeBytes: -1 });
  const directory = await rig.open();
  expect(directory.freeSpace).toMatchObject({ limitBytes: 8 << 20, low: false });
  const filler = await rig.disk.open("/filler", "create");
  await filler.write([new Uint8Array(95 << 20)], 0);
  await rig.host.clock.advance(6_000);
  expect(directory.freeSpace.low).toBe(true);
  await filler.truncate(0);
  await rig.host.clock.advance(600);
  expect(directory.freeSpace.low).toBe(false);
});

test("many writes cause a new measurement of the free space before the regular one", { tags: "slow" }, async () => {
  const rig = new Rig(1, { capacityBytes: 40 << 20, minFreeBytes: -1 });
  const directory = await rig.open();
  const log = await rig.openLog(directory, "t-0", { segmentBytes: 64 << 20 });
  const startedMs = rig.host.clock.monotonicMs();
  for (let offset = 0; !directory.freeSpace.low; offset += 1) {
    log.append(batchOf("a", 1, { valueBytes: 500_000 }), 0);
    await rig.run(log.whenDurable(offset + 1));
  }
  expect((await rig.disk.space("/data")).freeBytes).toBeGreaterThan(4 << 20);
  expect(rig.host.clock.monotonicMs() - startedMs).toBeLessThan(1_000);
});

test("when the process has no file descriptors left, unused files are closed and the open is repeated", async () => {
  const rig = new Rig();
  const directory = await rig.open();
  const idle = await rig.openLog(directory, "idle-0");
  idle.append(batchOf("a"), 0);
  await rig.run(idle.whenDurable(1));
  const log = await rig.openLog(directory, "t-0");
  rig.disk.failNext("open", "EMFILE");
  log.append(batchOf("b"), 0);
  await rig.run(log.whenDurable(1));
  expect([log.failure, idle.failure, rig.fatal]).toEqual([null, null, []]);
  expect(await contentOf(rig, idle)).toHaveLength(1);
});

test("when no file can be opened for a sync, the log refuses appends until it is reopened, without a fatal error", async () => {
  const rig = new Rig();
  const log = await rig.openLog(await rig.open());
  rig.disk.fault = (operation, path) => (operation === "syncDirectory" ? new DiskError(operation, path, "EMFILE") : undefined);
  log.append(batchOf("a"), 0);
  await expect(rig.run(log.whenDurable(1))).rejects.toThrow("no file descriptors left");
  expect(rig.fatal).toEqual([]);
  rig.disk.fault = null;
  await rig.run(log.reopen());
  log.append(batchOf("b"), 0);
  await rig.run(log.whenDurable(log.endOffset));
  expect((await contentOf(rig, log)).at(-1)?.[1]).toContain("b");
});

test.each(["states.journal", "states.journal.tmp"])(
  "unused files are closed when no descriptor is left for %s",
  { tags: "slow" },
  async (name) => {
    const rig = new Rig();
    const log = await rig.openLog(await rig.open(), "t-0", { segmentBytes: 100 });
    let hasFailed = false;
    rig.disk.fault = (operation, path) => {
      if (hasFailed || operation !== "open" || !path.endsWith(name) || log.endOffset < 10) return undefined;
      hasFailed = true;
      return new DiskError(operation, path, "EMFILE");
    };
    // Each new segment saves the log's state, until the file of the states is compacted and opened again.
    for (let count = 1; count <= 400; count++) {
      log.append(batchOf("a"), 0);
      await rig.run(log.whenDurable(count));
    }
    expect([hasFailed, log.failure, rig.fatal]).toEqual([true, null, []]);
  },
);
