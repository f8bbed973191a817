import { expect, test } from "vitest";
import { CoalescedJob } from "./coalesced-job.ts";

test("callers that come while a query runs share the next one", async () => {
  const answers: ((caughtUp: boolean) => void)[] = [];
  const catchUp = new CoalescedJob(() => new Promise((resolve) => answers.push(resolve)));
  const first = catchUp.run();
  const [second, third] = [catchUp.run(), catchUp.run()];
  expect(answers.length).toBe(1);
  answers[0]?.(false);
  expect(await first).toBe(false);
  await Promise.resolve();
  expect(answers.length).toBe(2);
  answers[1]?.(true);
  expect([await second, await third]).toEqual([true, true]);
  const later = catchUp.run();
  expect(answers.length).toBe(3);
  answers[2]?.(true);
  expect(await later).toBe(true);
});
