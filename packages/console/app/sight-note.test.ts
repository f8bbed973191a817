import { expect, test } from "vitest";
import { uniformSight } from "./sight.ts";
import { sightNote } from "./sight-note.ts";

const all = uniformSight("all", true);
const some = { extent: "some" } as const;

test.each([
  ["topics", all, /^$/],
  ["topics", { ...all, group: some }, /^$/],
  ["topics", { ...all, topic: some }, /only the topics/],
  ["topics", uniformSight("unknown", true), /only the topics/],
  ["topics/orders", { ...all, topic: some }, /^$/],
  ["topics/orders/groups", { ...all, group: some }, /only the groups/],
  ["brokers/1", { ...all, topic: some }, /counts only the partitions/],
  ["groups", { ...all, topic: some }, /^Lags and verdicts leave out/],
  ["groups/billing", { ...all, group: some }, /^$/],
  ["groups/billing", { ...all, topic: some }, /^Lags and verdicts leave out/],
  ["programs", { ...all, topic: some, group: some }, /^This page shows only the programs that you may see\. Lags/],
  ["transactions", { ...all, transactionalId: some }, /only the transactions/],
])("the page %s says what it may be leaving out (%#)", (path, sight, expected) => {
  expect(sightNote(path.split("/"), sight)).toMatch(expected);
});
