import { expect, test } from "vitest";
import { deletesMore, type DeletionEstimate } from "./deletion-estimate.ts";

const of = (records: number | null, totalRecords: number | null): DeletionEstimate[] => [
  { topic: "t", cause: "age", records, totalRecords },
];

test.each([
  { situation: "nothing was to be deleted", agreed: [], now: of(1, 9), isMore: true },
  { situation: "the count has grown a little", agreed: of(100, 900), now: of(105, 950), isMore: false },
  { situation: "the count has doubled", agreed: of(100, 900), now: of(200, 950), isMore: true },
  { situation: "the count has become unknown", agreed: of(100, 900), now: of(null, null), isMore: true },
  { situation: "all records were to be deleted", agreed: of(9, 9), now: of(90, 90), isMore: false },
  { situation: "nothing is left to delete", agreed: of(1, 9), now: [], isMore: false },
])("if $situation, the user must confirm again: $isMore", ({ agreed, now, isMore }) => {
  expect(deletesMore(now, agreed)).toBe(isMore);
});
