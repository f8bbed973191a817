import { expect, test } from "vitest";
import { decodeShareBlock, encodeShareBlock, shareBlockForMirror, type ShareRun } from "./share-blocks.ts";

const plain = { length: 2, deliveries: 0, notBeforeMs: 0, pausedUntilMs: 0, pauseMs: 0 };
const runs: ShareRun[] = [
  { ...plain, offset: 1024, state: "available", deliveries: 3, pausedUntilMs: 9_000, pauseMs: 500 },
  { ...plain, offset: 1026, state: "available", notBeforeMs: 7_000 },
  { ...plain, offset: 1030, state: "failed too often", deliveries: 5 },
  { ...plain, offset: 1032, state: "rejected", deliveries: 1 },
  { ...plain, offset: 1040, state: "backlog" },
];
const common = {
  block: 1,
  starts: [0, 2, 6, 8, 16],
  lengths: [2, 2, 2, 2, 2],
  pausedUntilMs: [9_000, 0, 0, 0, 0],
  pauseMs: [500, 0, 0, 0, 0],
};
const atLevel16 = { ...common, deliveries: [3, 0, 1_000_005, 2_000_001, 0], notBeforeMs: [0, 7_000, 0, 0, 1], states: [] };
const atLevel17 = { ...common, deliveries: [3, 0, 5, 1, 0], notBeforeMs: [0, 7_000, 0, 0, 0], states: [0, 0, 2, 3, 1] };

test.each([
  [16, atLevel16],
  [17, atLevel17],
])("at level %i a block has the form that all nodes of that level write and read", (level, stored) => {
  expect(encodeShareBlock(1, runs, level)).toEqual(stored);
  expect(decodeShareBlock(stored)).toEqual(runs);
  expect(shareBlockForMirror(stored)).toEqual(atLevel16);
});
