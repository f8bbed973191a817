import { expect, test } from "vitest";
import { check } from "./check.ts";
import type { FinalRead, Send } from "./history.ts";
import { refusalAnomalies, withoutDamaged } from "./damaged.ts";

const sends = Array.from({ length: 5 }, (_, at): Send => {
  const times = { invokedMs: 10 * at, completedMs: 10 * at + 5 };
  return { kind: "send", producer: "p", sequence: at, partition: 0, value: `v${at}`, outcome: "ok", offset: at, ...times };
});
const ruined = [{ partition: 0, fromOffset: 1, untilOffset: 3 }];

function drained(offsets: readonly number[], refused: FinalRead["refused"] = []): FinalRead[] {
  return [{ partition: 0, startOffset: 0, endOffset: 5, records: offsets.map((offset) => ({ offset, value: `v${offset}` })), refused }];
}

function found(drains: readonly FinalRead[]): string[] {
  return [...check(withoutDamaged(sends, ruined), drains), ...refusalAnomalies(drains, ruined)].map(({ kind, text }) => `${kind}: ${text}`);
}

test("records that are damaged in every copy may be missing, if exactly their offsets are reported", () => {
  expect(found(drained([0, 3, 4], [{ fromOffset: 1, untilOffset: 3 }]))).toEqual([]);
});

test("other records may not be missing", () => {
  expect(found(drained([0, 4], [{ fromOffset: 1, untilOffset: 4 }]))).toEqual([
    "lost: v3 was acknowledged to p at 0@3, but is not in the log",
    "refused: 0@1 to 3 was reported as damaged, but is intact",
    "refused: 0@1 to 2 was damaged in every copy, but was not reported as damaged",
  ]);
});

test("damaged records may not be skipped without an error", () => {
  expect(found(drained([0, 3, 4]))).toEqual([
    "gap: The next record is 0@3, not 0@1",
    "refused: 0@1 to 2 was damaged in every copy, but was not reported as damaged",
  ]);
});
