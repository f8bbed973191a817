import { silentLogger } from "@ottla/runtime";
import { pb, uuidFromBytes } from "@ottla/protocol";
import { expect, test } from "vitest";
import { Topics } from "./topics.ts";

const [first, second] = [new Uint8Array(16).fill(1), new Uint8Array(16).fill(2)];

function answer(topicId: Uint8Array, leader: number, leaderEpoch: number): pb.TopicMetadata[] {
  const partition = pb.PartitionMetadata.create({ partition: 0, leader, leaderEpoch });
  return [pb.TopicMetadata.create({ name: "t", topicId, partitions: [partition] })];
}

test("outdated metadata from a broker does not replace a recreated topic with the deleted one", () => {
  const topics = new Topics(silentLogger);
  topics.apply(answer(first, 1, 7), false, 0);
  topics.apply(answer(second, 2, 0), false, 1);
  topics.apply(answer(first, 1, 7), false, 2);
  expect(topics.byName("t")).toMatchObject({ id: uuidFromBytes(second), partitions: [{ leader: 2 }] });
});

test("after a read of a newer leader epoch, an older leader is ignored for 10 s, unless a broker names the new one", () => {
  const topics = new Topics(silentLogger);
  const id = uuidFromBytes(first);
  topics.apply(answer(first, 1, 7), false, 0);
  expect(topics.noteEpoch(id, 0, 7, 0)).toBe(false);
  expect(topics.noteEpoch(id, 0, 8, 0)).toBe(true);
  topics.apply(answer(first, 1, 7), false, 5_000);
  expect(topics.byName("t")?.partitions).toMatchObject([{ leader: -1 }]);
  topics.apply(answer(first, 1, 7), false, 10_000);
  expect(topics.byName("t")?.partitions).toMatchObject([{ leader: 1, leaderEpoch: 7 }]);
  topics.noteEpoch(id, 0, 8, 20_000);
  topics.apply(answer(first, 2, 8), false, 20_001);
  topics.apply(answer(first, 1, 7), false, 40_000);
  expect(topics.byName("t")?.partitions).toMatchObject([{ leader: 2, leaderEpoch: 8 }]);
});
