import { expect, test } from "vitest";
import { Limiter } from "./limiter.ts";

test("an abort rejects running and queued callers immediately, but a running job keeps its slot until it ends", async () => {
  const limiter = new Limiter(1);
  const giveUp = new AbortController();
  const begun: string[] = [];
  let endFirst = () => {};
  const first = limiter.run(() => new Promise<void>((resolve) => (endFirst = resolve)), giveUp.signal);
  const second = limiter.run(async () => begun.push("second"), giveUp.signal);
  const third = limiter.run(async () => begun.push("third"));
  giveUp.abort("enough");
  expect(await Promise.allSettled([first, second])).toMatchObject([{ reason: "enough" }, { reason: "enough" }]);
  expect(begun).toEqual([]);
  endFirst();
  await third;
  expect(begun).toEqual(["third"]);
});
