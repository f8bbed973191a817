import { pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import type { Cluster } from "../../connection/cluster.ts";
import { abortTransaction } from "./transactions.ts";

test.each([
  { name: "aborts the transaction that was shown", startedMs: 1000, outcome: "aborted" },
  { name: "keeps the producer's next transaction", startedMs: 2000, outcome: expect.stringContaining("That transaction has ended") },
])("a node that does not compare transactions $name", async ({ startedMs, outcome }) => {
  const shown = { producerId: 7, producerEpoch: 0, startedMs: 1000 };
  const open = { ...shown, transactionalId: "checkout", state: pb.TransactionState.ONGOING, startedMs };
  const calls: string[] = [];
  const call = async (name: string): Promise<object> => (calls.push(name), { transactions: [open] });
  const aborting = abortTransaction({ call } as unknown as Cluster, "checkout", shown, {});
  expect(await aborting.then(() => "aborted", String)).toEqual(outcome);
  expect(calls.includes("abortTransaction")).toBe(outcome === "aborted");
});
