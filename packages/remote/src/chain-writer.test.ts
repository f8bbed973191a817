import { expect, test } from "vitest";
import { type ChainContext, ChainWriter } from "./chain-writer.ts";

test.each([
  { openFrom: [], mustStartAgain: false },
  { openFrom: [5], mustStartAgain: false },
  { openFrom: [4], mustStartAgain: true },
])("a chain that ends after the removed tombstones starts again only for an earlier open transaction (%j)", (given) => {
  const context = { log: { tombstonesRemovedTo: 5 }, startOffset: 0, objectBytes: 1 << 20 } as ChainContext;
  const open = given.openFrom.map((firstOffset) => ({ producerId: 1, firstOffset }));
  const chain = new ChainWriter(context, { extents: [], endOffset: 8, open, tombstonesRemovedTo: 0 });
  expect(chain.hasMissedTombstones).toBe(given.mustStartAgain);
});
