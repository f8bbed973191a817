import { pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { decodeOutcomes, encodeOutcomes } from "./outcome-reply.ts";

const { ONGOING, COMMITTED, ABORTED } = pb.TransactionState;
const { OUTCOME_UNKNOWN, OUTCOME_LATEST_ONGOING, OUTCOME_ONGOING, OUTCOME_COMMITTED, OUTCOME_ABORTED } = pb.FoundOutcome;

const found = [OUTCOME_ONGOING, OUTCOME_COMMITTED, OUTCOME_ABORTED, OUTCOME_LATEST_ONGOING, OUTCOME_UNKNOWN];
const transactions = found.map((_, index) => ({ producerId: 100 + index, producerEpoch: 0, lastEnded: 0 }));
const atLevel16 = { found: [], outcomes: [ONGOING, COMMITTED, ABORTED, ONGOING, ABORTED], unknownIndexes: [3, 4], doubtfulProducerIds: [] };

test.each([
  [16, atLevel16],
  [17, { found, outcomes: [], unknownIndexes: [], doubtfulProducerIds: [] }],
])("at level %i each outcome has the encoding that all nodes of that level write and read", (level, reply) => {
  expect(encodeOutcomes(found, level)).toEqual(reply);
  expect(decodeOutcomes(transactions, reply)).toEqual(found);
});

test("an ongoing transaction that a controller of level 16 doubts does not count as identified", () => {
  expect(decodeOutcomes(transactions, { ...atLevel16, doubtfulProducerIds: [100] })[0]).toBe(OUTCOME_LATEST_ONGOING);
});
