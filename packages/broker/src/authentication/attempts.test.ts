import { delay, memoryHost } from "@ottla/host";
import { expect, test } from "vitest";
import { AttemptThrottle } from "./attempts.ts";
import type { Identity } from "./identity.ts";

function rig() {
  const { clock, random } = memoryHost();
  const attempts = new AttemptThrottle(clock, random, 100, new AbortController().signal);
  const timed = async (address: string, attempt: () => Promise<{ identity: Identity }>): Promise<number> => {
    const startedMs = clock.monotonicMs();
    await clock.run(attempts.run(address, "alice", attempt).catch(() => {}));
    return clock.monotonicMs() - startedMs;
  };
  return { clock, attempts, timed };
}

const fails = (): Promise<never> => Promise.reject(new Error("wrong password"));
const alice: Identity = { principal: "User:alice", proof: "password", expiresMs: Infinity };
const succeeds = (): Promise<{ identity: Identity }> => Promise.resolve({ identity: alice });

test("failures are answered later and later, for that address only", async () => {
  const { timed } = rig();
  const first = await timed("10.0.0.1", fails);
  expect(first).toBeGreaterThanOrEqual(100);
  expect(first).toBeLessThanOrEqual(150);
  for (let i = 0; i < 15; i++) await timed("10.0.0.1", fails);
  const later = await timed("10.0.0.1", fails);
  expect(later).toBeGreaterThanOrEqual(2000);
  expect(later).toBeLessThanOrEqual(3000);
  expect(await timed("10.0.0.2", fails)).toBeLessThanOrEqual(150);
  expect(await timed("10.0.0.1", succeeds)).toBe(0);
  expect(await timed("10.0.0.1", fails)).toBeGreaterThanOrEqual(2000);
});

test("an address cannot try passwords faster by opening more connections", async () => {
  const { clock, attempts } = rig();
  let tried = 0;
  const all = Array.from({ length: 500 }, () => attempts.run("10.0.0.1", "alice", () => (tried++, fails())).catch(() => {}));
  await clock.advance(10_000);
  expect(tried).toBeLessThan(250);
  expect(await clock.run(attempts.run("10.0.0.2", "alice", succeeds))).toEqual({ identity: alice });
  await clock.run(Promise.all(all));
});

test("clients with a wrong password do not block other users at their address", async () => {
  const { clock, attempts } = rig();
  const all = Array.from({ length: 500 }, () => attempts.run("10.0.0.1", "alice", fails).catch(() => {}));
  await clock.advance(1000);
  const startedMs = clock.monotonicMs();
  for (const user of ["bob", null]) expect(await clock.run(attempts.run("10.0.0.1", user, succeeds))).toEqual({ identity: alice });
  expect(clock.monotonicMs()).toBe(startedMs);
  await clock.run(Promise.all(all));
});

test("clients with the right password all succeed, however long their check waits for those of other users", async () => {
  const { clock, attempts } = rig();
  const checked = delay(clock, 15_000).then(succeeds);
  const all = Array.from({ length: 100 }, () => attempts.run("10.0.0.1", "alice", () => checked));
  expect(await clock.run(Promise.all(all))).toEqual(all.map(() => ({ identity: alice })));
});

test("authentication attempts that wait too long for their turn fail, so that they do not pile up", async () => {
  const { clock, attempts } = rig();
  const startedMs = clock.monotonicMs();
  const ends = Array.from({ length: 5000 }, () => attempts.run("10.0.0.1", "alice", fails).catch(String));
  expect(await clock.run(Promise.all(ends))).toContainEqual(expect.stringContaining('wrong password of user "alice"'));
  expect(clock.monotonicMs() - startedMs).toBeLessThan(14_000);
});
