import type { ReceivedRecord } from "@ottla/client";
import { expect, test } from "vitest";
import { toMessage } from "./batch.ts";

test("offsets keep their digits, in whatever order partitions take turns", () => {
  const offsets = [0, 7, 999, 1_000, 1_007, 5_000_000_042, 1_999, 2_000, 12, 2_001, Number.MAX_SAFE_INTEGER];
  const texts = offsets.map((offset) => toMessage({ offset, headers: [] } as unknown as ReceivedRecord).offset);
  expect(texts).toEqual(offsets.map(String));
});
