import { expect, test } from "vitest";
import { ManualClock } from "./memory/manual-clock.ts";
import { Debounced } from "./debounced.ts";

test("a text is reported once it has stayed the same for long enough, and another text or none starts the wait again", async () => {
  const clock = new ManualClock();
  const debounced = new Debounced(clock, 100);
  const update = async (afterMs: number, text: string | null): Promise<string | null> => {
    await clock.advance(afterMs);
    return debounced.update(text);
  };
  expect(await update(0, "fire")).toBeNull();
  expect(await update(99, "fire")).toBeNull();
  expect(await update(1, "fire")).toBe("fire");
  expect(await update(50, "flood")).toBeNull();
  expect(await update(99, "flood")).toBeNull();
  expect(await update(1, null)).toBeNull();
  expect(await update(0, "flood")).toBeNull();
  expect(await update(100, "flood")).toBe("flood");
});
