import { DiskError } from "@ottla/host";
import { expect, test } from "vitest";
import { batchOf, contentOf, Rig } from "../rig.test.kit.ts";

test("a log keeps its acknowledged records while the files of a removed one of its name are still there", async () => {
  const rig = new Rig(1);
  const directory = await rig.open();
  await rig.run(directory.useJournal(1 << 20));
  const create = async (label: string) => {
    const log = await rig.openLog(directory, "t-0");
    log.append(batchOf(label, 1), 0);
    await rig.run(log.whenDurable(1));
    return log;
  };
  await create("removed");
  let removals = 0;
  // The first removal only clears the place for the rename.
  rig.disk.fault = (operation, path) =>
    operation === "removeDirectory" && ++removals > 1 ? new DiskError(operation, path, "EIO") : undefined;
  await rig.run(directory.removeLog("t-0"));
  const content = await contentOf(rig, await create("new"));
  rig.restart("none");
  expect(await contentOf(rig, await rig.openLog(await rig.open(), "t-0"))).toEqual(content);
});
