import { DiskError, memoryHost } from "@ottla/host";
import { expect, test } from "vitest";
import { OpenFiles } from "./open-files.ts";

test("at the limit of open files, a waiting open succeeds once other opens have failed", async () => {
  const { disk, clock } = memoryHost();
  await clock.run(disk.makeDirectory("/d"));
  disk.latencyMs = () => 1;
  disk.fault = (operation, path) => (operation === "open" && path !== "/d/last" ? new DiskError(operation, path, "EIO") : undefined);
  const files = new OpenFiles(disk, 16, () => {});
  const failing = Promise.allSettled(Array.from({ length: 16 }, (_, at) => files.acquire(`/d/${at}`, "create")));
  const last = files.acquire("/d/last", "create");
  expect((await clock.run(failing)).every(({ status }) => status === "rejected")).toBe(true);
  expect((await clock.run(last)).path).toBe("/d/last");
});

test("a file that has just been opened is not closed to make room for another, whenever that one is asked for", async () => {
  for (let turns = 0; turns < 40; turns += 1) {
    const { disk, clock } = memoryHost();
    await clock.run(disk.makeDirectory("/d"));
    const file = await clock.run(disk.open("/d/first", "create"));
    const files = new OpenFiles(Object.assign(Object.create(disk) as typeof disk, { open: async () => file }), 1, () => {});
    const first = files.acquire("/d/first", "create");
    for (let turn = 0; turn < turns; turn += 1) await Promise.resolve();
    void files.acquire("/d/second", "create");
    expect(await first, `after ${turns} turns`).toBe(files.acquireIfOpen("/d/first"));
  }
});

test("a file whose sync has failed is never reported as synced, also after it is opened again", async () => {
  const { disk, clock } = memoryHost();
  await clock.run(disk.makeDirectory("/d"));
  const files = new OpenFiles(disk, 16, () => {});
  const first = await clock.run(files.acquire("/d/a", "create"));
  disk.fault = (operation, path) => (operation === "sync" ? new DiskError(operation, path, "EIO") : undefined);
  await expect(clock.run(files.sync(first))).rejects.toThrow("EIO");
  disk.fault = () => undefined;
  files.release(first);
  files.closeWithoutSync("/d/a");
  await expect(clock.run(files.acquire("/d/a", "write").then((again) => files.sync(again)))).rejects.toThrow("EIO");
});
