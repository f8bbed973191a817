import { expect, test } from "vitest";
import { holdLine } from "./share-holds.ts";

test.each([
  [3_599_164_800_000, "2084-01-20T00:00:00.000Z"],
  [Number.MAX_SAFE_INTEGER, "+275760-09-13"],
])("a hold without a share group names the time %i, and the command that ends the hold", (dueMs, time) => {
  const line = holdLine({ group: "", topic: "emails", reason: "no-group", dueMs });
  expect(line).toContain(time);
  expect(line).toContain("ottla topic alter emails --delete delayed.jobs.until.ms");
});
