import type { Identity } from "@ottla/broker";
import { memoryHost } from "@ottla/host";
import { expect, test } from "vitest";
import { type SessionLogin, Sessions } from "./sessions.ts";

const DAY_MS = 24 * 60 * 60 * 1000;

function proofOf(user: string): SessionLogin & { isOver: boolean } {
  const identity: Identity = { principal: `User:${user}`, proof: "password", expiresMs: Infinity };
  const proof = { identity, isOver: false, hasEnded: () => proof.isOver };
  return proof;
}

function rig(maxMs = 0) {
  const { clock, random } = memoryHost();
  const sessions = new Sessions(clock, random, maxMs);
  return { clock, sessions, isOpen: (token: string) => sessions.find(token) !== null };
}

test("a session ends after a day, or when clients have to authenticate again", async () => {
  for (const [maxMs, durationMs] of [
    [0, DAY_MS],
    [60_000, 60_000],
    [10 * DAY_MS, DAY_MS],
  ] as const) {
    const { clock, sessions, isOpen } = rig(maxMs);
    const token = sessions.begin(proofOf("ann"));
    await clock.advance(durationMs - 1);
    expect(isOpen(token)).toBe(true);
    await clock.advance(1);
    expect(isOpen(token)).toBe(false);
  }
});

test("long-running requests are aborted when their user's credentials are no longer valid", async () => {
  const { clock, sessions } = rig();
  const [ann, bob] = [proofOf("ann"), proofOf("bob")];
  const [ofAnn, ofBob] = [ann, bob].map((proof) => sessions.find(sessions.begin(proof))?.signal);
  ann.isOver = true;
  await clock.advance(10_000);
  expect([ofAnn?.aborted, ofBob?.aborted]).toEqual([true, false]);
  expect(ofAnn?.reason).toMatchObject({ error: "SASL_AUTHENTICATION_FAILED", message: expect.stringContaining("log in again") });
});

test("a user's 101st login ends that user's oldest session, and no other user's", () => {
  const { sessions, isOpen } = rig();
  const ofBob = sessions.begin(proofOf("bob"));
  const ofAnn = Array.from({ length: 101 }, () => sessions.begin(proofOf("ann")));
  expect(ofAnn.map(isOpen)).toEqual([false, ...Array<boolean>(100).fill(true)]);
  expect(isOpen(ofBob)).toBe(true);
});

test("a node keeps a limited number of sessions", { tags: "slow" }, () => {
  const { sessions, isOpen } = rig();
  const tokens = Array.from({ length: 10_001 }, (_, at) => sessions.begin(proofOf(`user-${at}`)));
  expect([tokens[0], tokens[1], tokens.at(-1)].map((token) => isOpen(token ?? ""))).toEqual([false, true, true]);
});
