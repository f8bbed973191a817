import { memoryHost } from "@ottla/host";
import { expect, test } from "vitest";
import { Decisions } from "./decisions.test.kit.ts";
import { TimeLimits } from "./time-limits.ts";

test("a limit expires although rounding leaves a rest of it that is too small for the clock", async () => {
  // In floating point, (startMs + limitMs) - startMs is less than limitMs.
  const [startMs, limitMs] = [1000.1, 400];
  const { clock } = memoryHost();
  await clock.advance(startMs);
  // Timers without a pause would keep the virtual time from advancing, so they are cut off.
  const after = clock.after.bind(clock);
  let timers = 0;
  clock.after = (delayMs, run) => after(++timers > 100 ? Infinity : delayMs, run);
  let expiries = 0;
  const limits = new TimeLimits({
    clock,
    state: new Decisions().state,
    proposer: { decide: () => void expiries++ },
    limits: () => [{ key: "session", ms: limitMs, decide: () => false }],
    changes: () => 0,
  });

  limits.tick();
  await clock.advance(limitMs + 2);

  expect(expiries).toBe(1);
});
