import { expect, test } from "vitest";
import { type ChainContext, ChainWriter } from "./chain-writer.ts";

test.each([
  { openFrom: [], mustStartAgain: false },
  { openFrom: [5], mustStartAgain: false },
  { openFrom: [4], mustStartAgain: true },
])("after tombstones were removed below a chain's end, it restarts only if an older transaction is open (%j)", (given) => {
  const context = { log: { tombstonesRemovedTo: 5 }, startOffset: 0, objectBytes: 1 << 20 } as ChainContext;
  const open = given.openFrom.map((firstOffset) => ({ producerId: 1, firstOffset }));
  const chain = new ChainWriter(context, { extents: [], endOffset: 8, open, tombstonesRemovedTo: 0, deletionsRemovedTo: 0 });
  expect(chain.hasMissedTombstones).toBe(given.mustStartAgain);
});
