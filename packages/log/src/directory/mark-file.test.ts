import { DiskError, memoryHost, silentLogger } from "@ottla/host";
import { expect, test } from "vitest";
import { journalMark } from "./mark.ts";
import { MarkFile } from "./mark-file.ts";
import { TurnScheduler } from "./turn-scheduler.ts";

test("when two marks are lowered concurrently and one sync fails, both calls fail, because either write may be lost", async () => {
  const { disk, clock } = memoryHost();
  await clock.run(disk.makeDirectory("/d"));
  const marks = await clock.run(MarkFile.open(disk, "/d/marks", new TurnScheduler(clock), silentLogger));
  const names = ["a", "b"];
  await clock.run(Promise.all(names.map((name) => marks.set(name, journalMark(100)))));
  disk.latencyMs = (operation) => (operation === "sync" ? 1 : 0);
  let syncs = 0;
  disk.fault = (operation, path) => (operation === "sync" && ++syncs === 1 ? new DiskError(operation, path, "EIO") : undefined);

  const results = await clock.run(Promise.allSettled(names.map((name) => marks.lower(name, journalMark(0)))));

  expect(results.map(({ status }) => status)).toEqual(["rejected", "rejected"]);
});
