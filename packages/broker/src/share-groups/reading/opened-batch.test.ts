import { nodeHost } from "@ottla/host";
import { limits, openBatch, readBatchHeader } from "@ottla/protocol";
import { expect, test } from "vitest";
import { rawBatch, rawRecords } from "../../partition/raw-batches.test.kit.ts";
import type { FoundRecord } from "../jobs/deliveries.ts";
import { DecompressedBatch } from "./opened-batch.ts";

const { clock, codecs } = nodeHost();

async function openWithManyHeaders(count: number) {
  const compressed = await codecs.compress("gzip", rawRecords({ count, headers: limits.recordHeaders }));
  const batch = rawBatch(compressed, { timestamp: 1, codec: "gzip", count });
  return DecompressedBatch.index(clock, readBatchHeader(batch), batch, await openBatch(batch, 0, codecs));
}

test("other work runs while megabytes of headers are scanned", { tags: "slow" }, async () => {
  const opened = await openWithManyHeaders(200);
  const found: FoundRecord[] = [];
  const foundMeanwhile = new Promise<number>((resolve) => clock.soon(() => resolve(found.length)));

  expect(await opened.scan(10, 180, found, { group: "g", topic: "t" })).toBe(190);

  expect(found.map(({ offset }) => offset)).toEqual(Array.from({ length: 180 }, (_, at) => 10 + at));
  expect(await foundMeanwhile).toBeLessThan(60);
});
