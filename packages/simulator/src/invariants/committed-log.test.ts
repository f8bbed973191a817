import { expect, test } from "vitest";
import { ReplicaLog } from "../disk/replica-log.ts";
import { CommittedLog } from "./committed-log.ts";

/** A log with a batch of one record for each leader epoch. */
function logOf(...epochs: readonly number[]): ReplicaLog {
  const log = new ReplicaLog();
  for (const [offset, leaderEpoch] of epochs.entries())
    log.batches.push({
      path: "/log",
      position: offset,
      sizeBytes: 1,
      baseOffset: offset,
      lastOffset: offset,
      leaderEpoch,
      crc: offset,
      producerId: -1,
      producerEpoch: -1,
      baseSequence: -1,
      lastSequence: -1,
      transaction: null,
      records: [],
      durable: false,
    });
  return log;
}

test("agreesUpTo returns the first committed offset that a log lacks or has with another leader epoch", () => {
  const committed = new CommittedLog("orders-0");
  committed.commitUpTo(1, logOf(0, 0, 1), 3);
  expect([logOf(0, 0, 1, 1), logOf(0, 0), logOf(0, 0, 0), logOf(), undefined].map((log) => committed.agreesUpTo(log))).toEqual([
    4, 2, 2, 0, 0,
  ]);
});

test("the last stable offset may fall only with a loss, which can take the marker of an earlier transaction", () => {
  const committed = new CommittedLog("t-0");
  committed.raiseStableOffset(1, 41, 39);
  expect(() => committed.raiseStableOffset(1, 41, 37)).toThrow("fell from 39 to 37");
  committed.loseFrom(39, 2);
  committed.raiseStableOffset(2, 39, 37);
  expect(committed.stableOffset).toBe(37);
});
