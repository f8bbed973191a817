import { pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { changedVoters, type VoterStatus } from "./voter-change.ts";

const electionTimeoutMs = 1000;

const voters = [1, 2, 3].map((nodeId) =>
  pb.Voter.create({ nodeId, directoryId: new Uint8Array(16).fill(nodeId), host: `node${nodeId}`, port: 9095 }),
);

function status(silentMs: readonly number[], matched: readonly number[] = [9, 9, 9]): VoterStatus {
  const members = voters.map((voter, at) =>
    pb.QuorumMember.create({ ...voter, voter: true, matchIndex: matched[at] ?? 0, silentMs: silentMs[at] ?? -1 }),
  );
  return { members, commitIndex: 9, electionTimeoutMs, refusalReason: () => null };
}

function remove(nodeId: number, silentMs: readonly number[], matched?: readonly number[]): number[] | string {
  try {
    const call = { change: pb.ChangeVotersCall_Change.REMOVE, nodeId };
    return changedVoters(call, { voters, replacing: [] }, status(silentMs, matched)).voters.map((voter) => voter.nodeId);
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}

test("a voter is removed only if a majority of the others has answered within half an election timeout", () => {
  expect(remove(2, [0, 90, 499])).toEqual([1, 3]);
  // Node 3 died a moment ago and lost its disk: without it the two that would be left could decide nothing any more.
  expect(remove(2, [0, 90, 500])).toMatch(/only 1 of the remaining voters \(.*\) can be reached, but a majority needs 2/);
  expect(remove(3, [0, 90, 5000])).toEqual([1, 2]);
});

test("a voter from which a new leader has not heard yet does not count as alive", () => {
  expect(remove(2, [0, 90, 90], [9, 9, 0])).toMatch(/only 1 of the remaining voters \(.*\) can be reached, but a majority needs 2/);
});
