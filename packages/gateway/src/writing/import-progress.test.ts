import { expect, test } from "vitest";
import { ImportProgress } from "./import-progress.ts";

test("the checkpoint stays before a record whose outcome is unknown, although later ones are stored", () => {
  const progress = new ImportProgress();
  progress.begin(1, [5, 0], 0);
  const [first, second, third] = [progress.add(1), progress.add(3), progress.add(4)];
  progress.settle(third, { partition: 0, offset: 6 });
  progress.settle(first, { partition: 0, offset: 5 });
  progress.settle(second, "unknown");
  expect(progress.status).toEqual({ records: 2, checkpoint: { line: 2, records: 1, offsets: [6, 0] }, isExact: false, producerIds: [] });
});

test("a continued import has no checkpoint until it has passed the records that were stored before", () => {
  const progress = new ImportProgress();
  progress.begin(7, [9], 1);
  const missing = progress.add(7);
  progress.settle(progress.add(8), "found");
  expect(progress.status).toEqual({ records: 1, checkpoint: null, isExact: false, producerIds: [] });
  progress.settle(missing, { partition: 0, offset: 9 });
  expect(progress.status).toEqual({ records: 2, checkpoint: { line: 9, records: 2, offsets: [10] }, isExact: true, producerIds: [] });
});
