import { nodeHost } from "@ottla/host";
import { expect, test } from "vitest";
import { rawBatch, rawRecords } from "../raw-batches.test.kit.ts";
import { findRecord } from "./find-record.ts";

test("other work gets a turn during a search through very many records", { tags: "slow" }, async () => {
  const count = 300_000;
  const batch = rawBatch(rawRecords({ count }), { timestamp: 1, count, codec: "none" });
  let hasHadTurn = false;
  setImmediate(() => (hasHadTurn = true));
  expect(await findRecord(batch, nodeHost(), ({ offset }) => offset === count - 1)).toEqual({ offset: count - 1, timestamp: 1 });
  expect(hasHadTurn).toBe(true);
});
