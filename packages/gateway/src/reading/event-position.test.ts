import { UsageError } from "@ottla/records";
import { expect, test } from "vitest";
import { EventPosition, parseResumePosition } from "./event-position.ts";

const idOf = (event: string): string => /^id: (.*)$/m.exec(event)?.[1] ?? "";
const each = (partitions: number, offset: number): Map<number, number> =>
  new Map(Array.from({ length: partitions }, (_, at) => [at, offset]));
const positionAt = (offsets: ReadonlyMap<number, number>, limit: number): EventPosition =>
  new EventPosition({ topicTag: 4711, starts: Array.from(offsets, ([partition, offset]) => ({ partition, offset })), limit });

test.each([3, 40, 10_000])("each id gives back the offsets of %i partitions, and of one that is added", (partitions) => {
  const offsets = each(partitions, 0);
  const position = positionAt(offsets, 100);
  for (const [at, partition] of [1, 1, 0, partitions - 1, partitions, partitions, 1].entries()) {
    const offset = 1000 * at;
    offsets.set(partition, offset + 1);
    expect(parseResumePosition(position.advancePast({ partition, offset }))).toEqual({
      topicTag: 4711,
      offsets,
      left: 99 - at,
    });
    // A search has passed over records of another partition.
    if (at % 3 === 0) position.advance(2, offsets.set(2, offset + 7).get(2) ?? 0);
  }
  expect(parseResumePosition(idOf(position.positionEvent)).offsets).toEqual(offsets);
});

test.each([3, 40])("an id of %i partitions gives back from where the reader needs tombstones", (partitions) => {
  const offsets = each(partitions, 5);
  const starts = Array.from(offsets, ([partition, offset]) => ({ partition, offset }));
  const position = new EventPosition({ topicTag: 4711, starts, limit: Infinity, neededTombstones: new Map([[1, 900]]) });
  const resumed = parseResumePosition(idOf(position.positionEvent));
  expect([resumed.offsets, resumed.neededTombstones?.get(1)]).toEqual([offsets, 900]);
});

test("the id for 10,000 partitions is shorter than 128 KiB, whatever their offsets", { tags: "slow" }, () => {
  expect(positionAt(each(10_000, Number.MAX_SAFE_INTEGER), 5).positionEvent.length).toBeLessThan(121_000);
});

test("an id that names its partitions is understood, however many they are", () => {
  const offsets = each(100, 15);
  expect(parseResumePosition(`${Array.from(offsets, (pair) => pair.join(":")).join()},left:7`)).toEqual({ offsets, left: 7 });
});

test.each(["garbage", "15", "0:15,", "0:15;1:22", "0:-1", "0:99999999999999999999", "all:", "all:F!", "all:zzzzzzzzzzzz"])(
  "%s is refused as an id",
  (id) => {
    expect(() => parseResumePosition(id)).toThrow(UsageError);
  },
);
