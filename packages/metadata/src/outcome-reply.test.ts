import { pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { decodeOutcomes, encodeOutcomes, type FoundOutcome } from "./outcome-reply.ts";

const { ONGOING, COMMITTED, ABORTED } = pb.TransactionState;

test("each kind of outcome has the encoding that nodes of earlier builds write and read", () => {
  const outcomes: FoundOutcome[] = [
    { kind: "proven", state: "ongoing" },
    { kind: "proven", state: "committed" },
    { kind: "proven", state: "aborted" },
    { kind: "unknown", isLatestOngoing: true },
    { kind: "unknown", isLatestOngoing: false },
    { kind: "inferred", withoutGap: { kind: "proven", state: "ongoing" } },
    { kind: "inferred", withoutGap: { kind: "unknown", isLatestOngoing: true } },
    { kind: "inferred", withoutGap: { kind: "unknown", isLatestOngoing: false } },
  ];
  const findings = outcomes.map((found, index) => ({ transaction: { producerId: 100 + index, producerEpoch: 0, lastEnded: 0 }, found }));
  const transactions = findings.map(({ transaction }) => transaction);
  const reply = {
    outcomes: [ONGOING, COMMITTED, ABORTED, ONGOING, ABORTED, ONGOING, ONGOING, ABORTED],
    unknownIndexes: [3, 4, 6, 7],
    doubtfulProducerIds: [105, 106, 107],
  };
  expect(encodeOutcomes(findings)).toEqual(reply);
  expect(decodeOutcomes(transactions, reply)).toEqual(findings);
});
