import { expect, test } from "vitest";
import { DiskError, ManualClock } from "@ottla/runtime";
import { diskContract } from "./contract/disk-contract.ts";
import { MemoryDisk } from "./memory/disk/memory-disk.ts";
import { WindowsDisk } from "./windows-disk.ts";

/** A disk on which a power failure undoes every change of names that no sync of a file has made durable. */
class Machine {
  readonly clock = new ManualClock();
  below = new MemoryDisk({ clock: this.clock, durableNames: "files" });
  disk = new WindowsDisk(this.below, this.clock);

  async make(path: string): Promise<void> {
    const file = await this.disk.open(path, "create");
    await file.sync();
    await file.close();
  }

  cutPower(): void {
    this.below.crash({ keep: "none" });
    this.below = this.below.revive(this.clock);
    this.disk = new WindowsDisk(this.below, this.clock);
  }
}

diskContract("Windows", async () => {
  const { disk } = new Machine();
  await disk.makeDirectory("/data");
  return { disk, directory: "/data" };
});

test("every change of names survives a power failure once its directory is synced", async () => {
  const machine = new Machine();
  await machine.disk.makeDirectory("/data/log/old");
  for (const name of ["a", "b", "old/x"]) await machine.make(`/data/log/${name}`);
  await machine.disk.syncDirectory("/data/log");
  machine.cutPower();
  expect(await machine.disk.list("/data/log")).toEqual(["a", "b", "old"]);

  const { disk } = machine;
  await disk.rename("/data/log/a", "/data/log/c");
  await disk.remove("/data/log/b");
  await disk.removeDirectory("/data/log/old");
  await disk.makeDirectory("/data/log/new");
  await disk.syncDirectory("/data/log");
  machine.cutPower();
  expect(await machine.disk.list("/data/log")).toEqual(["c", "new"]);
});

test("without a sync, a power failure undoes deletions and renames", async () => {
  const machine = new Machine();
  await machine.make("/a");
  await machine.make("/b");
  await machine.disk.remove("/a");
  await machine.disk.rename("/b", "/c");
  machine.cutPower();
  expect(await machine.disk.list("/")).toEqual(["a", "b"]);
});

test("names that a killed process has left are made durable by the next one", async () => {
  const machine = new Machine();
  await machine.make("/a");
  await machine.disk.rename("/a", "/b");
  machine.below.kill();
  machine.below = machine.below.revive(machine.clock);
  machine.disk = new WindowsDisk(machine.below, machine.clock);
  await machine.disk.syncDirectory("/");
  machine.cutPower();
  expect(await machine.disk.list("/")).toEqual(["b"]);
});

test("a file that a crash has left in the middle of a sync is never seen", async () => {
  const machine = new Machine();
  await machine.make("/a");
  machine.below.fault = (operation) => (operation === "remove" ? "crash" : undefined);
  machine.below.keepAtFault = "all";
  await expect(machine.disk.syncDirectory("/")).rejects.toMatchObject({ code: "EIO" });
  machine.cutPower();
  expect(await machine.disk.list("/")).toEqual(["a"]);
  expect(await machine.below.list("/")).toEqual(["a"]);
});

test("a file replaces an open one as soon as that is closed", async () => {
  const { disk, clock } = new Machine();
  for (const path of ["/old", "/new"]) await (await disk.open(path, "create")).close();
  const reader = await disk.open("/old", "read");
  const renamed = disk.rename("/new", "/old");
  clock.after(100, () => void reader.close());
  await clock.run(renamed);
  expect(await disk.list("/")).toEqual(["old"]);
});

test("removing a file that another program keeps open fails with EBUSY within 5 s", async () => {
  const { disk, below, clock } = new Machine();
  await (await disk.open("/a", "create")).close();
  below.fault = (operation, path) => (operation === "remove" ? new DiskError(operation, path, "EBUSY") : undefined);
  await expect(clock.run(disk.remove("/a"))).rejects.toMatchObject({ code: "EBUSY", path: "/a" });
  expect(clock.monotonicMs()).toBeLessThanOrEqual(5_000);
});

test("names are still synced when the disk has no room for another file", async () => {
  const { disk, below } = new Machine();
  await (await disk.open("/a", "create")).close();
  below.failNext("open", "ENOSPC");
  await disk.syncDirectory("/");
  expect(below.operations.at(-1)).toMatchObject({ operation: "syncDirectory", path: "/" });
});

test("a file that a crash has left half-removed is gone, and its space is freed", async () => {
  const machine = new Machine();
  await machine.make("/a");
  machine.below.fault = (operation) => (operation === "remove" ? "crash" : undefined);
  machine.below.keepAtFault = "all";
  const { below } = machine;
  below.onPowerCut = () => below.crash({ keep: "all" });
  await expect(machine.disk.remove("/a")).rejects.toMatchObject({ code: "EIO" });
  machine.cutPower();
  expect(await machine.disk.list("/")).toEqual([]);
  expect(await machine.below.list("/")).toEqual([]);
});
