import { emptyBatch, endingInMarker, pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { batchesOf, isOnKafkasDisk } from "./read.ts";

test.each([
  ["Kafka 2.8", { "message.format.version": "2.8-IV1", preallocate: "false" }, true],
  ["Kafka 4", { "remote.storage.enable": "false" }, true],
  ["a tiered topic", { "remote.storage.enable": "true", "message.format.version": "3.0-IV1", preallocate: "false" }, false],
  ["Redpanda", { "remote.storage.enable": "false", "redpanda.remote.read": "true" }, false],
  ["an unknown broker", { "message.format.version": "2.8-IV1" }, false],
])("an empty fetch proves a gap only on Kafka's own disk: %s", (_, settings, expected) => {
  expect(isOnKafkasDisk(new Map(Object.entries(settings)))).toBe(expected);
});

test("a marker that Ottla sends in place of an empty batch counts as a sign of compaction", () => {
  const records = Buffer.concat(endingInMarker([emptyBatch({ baseOffset: 7, lastOffset: 7, leaderEpoch: 3 })]));
  expect([...batchesOf(pb.FetchedPartition.create({ records }), 7)]).toMatchObject([
    { header: { isControl: true, lastOffset: 7, leaderEpoch: 3 }, hasRecords: false, followsCompaction: true },
  ]);
});
