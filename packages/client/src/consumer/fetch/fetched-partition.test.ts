import { errors, pb, uuidFromBytes } from "@ottla/protocol";
import { silentLogger } from "@ottla/runtime";
import { expect, test } from "vitest";
import { traitsOf } from "../../transport/traits.ts";
import { reactionToFetchError } from "./fetched-partition.ts";
import { Partition } from "../partitions/partition.ts";

const idBytes = new Uint8Array(16);
const topic = { name: "t", id: uuidFromBytes(idBytes), idBytes, partitions: [], maxBatchBytes: 1, isCompacted: false, reportedEpoch: 0 };

test.each(["KAFKA_STORAGE_ERROR", "UNKNOWN_SERVER_ERROR"] as const)("on Kafka a fetch with %s is retried for five minutes", (error) => {
  const partition = new Partition(topic, 0, null);
  const response = pb.FetchedPartition.create({ errorCode: errors[error].code });
  const reactionAt = (nowMs: number) =>
    reactionToFetchError(partition, response, nowMs, { logger: silentLogger, traits: traitsOf("kafka") });
  expect([reactionAt(0), reactionAt(299_000)]).toEqual(["retry", "retry"]);
  expect(reactionAt(300_000)).toMatchObject({ error, message: expect.stringContaining("has lasted 300 s; see the log of the broker") });
});
