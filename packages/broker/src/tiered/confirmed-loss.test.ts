import { DamagedObjectError } from "@ottla/remote";
import { expect, test } from "vitest";
import { withConfirmedLoss } from "./confirmed-loss.ts";

test.each([
  { missed: ["old"], outcome: "records" },
  { missed: ["old", "lost", "lost"], outcome: "loss" },
  { missed: ["oldest", "older", "old"], outcome: "try again" },
])("reads that miss the objects $missed end in: $outcome", async ({ missed, outcome }) => {
  const keys = [...missed];
  const read = async () => {
    const key = keys.shift();
    if (key === undefined) return "records";
    throw new DamagedObjectError("memory://backup", key, "the object is missing");
  };
  expect(await withConfirmedLoss(read).catch((error) => (error instanceof DamagedObjectError ? "loss" : "try again"))).toBe(outcome);
});
