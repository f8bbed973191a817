import { rm } from "node:fs/promises";
import { expect, test } from "vitest";
import { counting } from "./counting.test.kit.ts";

test("a program whose state directory was deleted fails when it cannot write, and restores its state at the next start", async () => {
  await using rig = await counting();
  await rm(rig.stateDirectory, { recursive: true });
  // LevelDB collects 32 MB before it begins another file, and as much again before it tells that this has failed.
  await Promise.all(Array.from({ length: 180 }, (_, count) => rig.send(`${count}`.padEnd(400_000))));
  await expect(rig.app.finished).rejects.toThrow(/^Cannot write the state in .*state.*Start the program again/);
  await rig.app.close();
  await using again = await rig.start();
  await expect.poll(() => again.store(rig.counts).get("a")).toBe(1);
});
