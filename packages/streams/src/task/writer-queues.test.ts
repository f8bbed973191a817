import type { ConsumerRecord } from "@ottla/client";
import { SeededRandom } from "@ottla/host";
import { expect, test } from "vitest";
import { withSourceTime } from "./source-times.ts";
import { WriterQueues } from "./writer-queues.ts";

function recordOf(offset: number, timestamp: number, writer: number): ConsumerRecord {
  const headers = withSourceTime([], timestamp, 0, writer);
  return { topic: "t", partition: 0, offset, leaderEpoch: 0, timestamp, key: null, value: null, headers };
}

test.each([1, 2, 3, 4, 5])(
  "each record comes once and in time order, despite little memory and changes of owner (seed %i)",
  async (seed) => {
    const random = new SeededRandom(seed);
    const counts = [0, 0, 0];
    // Writer 0 is far ahead of the others at first. Every other offset is a transaction marker.
    const log = Array.from({ length: 300 }, (_, at) => {
      const writer = at < 80 ? 0 : random.below(3);
      return recordOf(2 * at, 3 * (counts[writer] as number)++ + writer + 1, writer);
    });
    const from = (offset: number): ConsumerRecord[] => log.filter((record) => record.offset >= offset);
    const open = (position: number, metadata: string): WriterQueues => {
      const opened = new WriterQueues(position, metadata, 3_000);
      for (const record of from(position)) opened.add(record);
      return opened;
    };
    async function* readFrom(offset: number): AsyncGenerator<ConsumerRecord[]> {
      for (const record of from(offset)) yield [await Promise.resolve(record)];
    }
    const times: number[] = [];
    for (let queues = open(0, ""); ;) {
      while (queues.isStarved) await queues.refill(readFrom);
      const record = queues.earliest();
      if (record === null) break;
      times.push(record.timestamp);
      queues.remove(record);
      if (random.below(20) === 0) queues = open(queues.position, `${queues.metadata};streams-state=results`);
    }
    expect(times).toEqual(log.map(({ timestamp }) => timestamp).toSorted((one, other) => one - other));
  },
);

test("the progress of thousands of writers fits the metadata of an offset", () => {
  const queues = new WriterQueues(0, "");
  queues.add(recordOf(0, 2, 0));
  for (let writer = 1; writer < 3_000; writer++) {
    const record = recordOf(2e9 + writer, 1, writer);
    queues.add(record);
    if (queues.earliest()?.offset === record.offset) queues.remove(record);
  }
  expect(queues.metadata.length).toSatisfy((length: number) => length > 3_000 && length < 4_000);
});
