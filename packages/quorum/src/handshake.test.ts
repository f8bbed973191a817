import { type Uuid, uuidToText } from "@ottla/protocol";
import { expect, test } from "vitest";
import { readHandshake, voterListText } from "./handshake.ts";

const REQUIRED = { "ottla-node-id": "2", "ottla-term": "1", "ottla-directory-id": uuidToText("02".repeat(16) as Uuid) };
const peer = (nodeId: number, host = `node${nodeId}`) => ({ nodeId, address: { host, port: 9095 } });
const votersIn = (text: string) => readHandshake({ ...REQUIRED, "ottla-current-voters": text }).currentVoters;

test("invalid items among the voters are left out", () => {
  expect(votersIn("1@node1:9095,,x@node:9095,3@:9095,4@node4,5@::1:9095")).toEqual([peer(1), peer(5, "::1")]);
});

test.each([64, 65])("of %i voters, the first 64 are read", (count) => {
  const voters = Array.from({ length: count }, (_, nodeId) => peer(nodeId));
  expect(votersIn(voterListText(voters))).toEqual(voters.slice(0, 64));
});
