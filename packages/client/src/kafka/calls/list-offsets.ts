import type { pb } from "@ottla/protocol";
import type { KafkaAttempt } from "../attempt.ts";
import { findTimes } from "../records/offset-at-time.ts";
import { findRecordsAt } from "../records/record-at.ts";

export async function listOffsets(attempt: KafkaAttempt, { isolation, partitions }: pb.ListOffsetsCall): Promise<pb.ListOffsetsAnswer> {
  const atTimes = partitions.filter(({ atOffset }) => atOffset === undefined);
  const atOffsets = partitions.filter(({ atOffset }) => atOffset !== undefined);
  const found = await Promise.all([findTimes(attempt, isolation, atTimes), findRecordsAt(attempt, isolation, atOffsets)]);
  return { partitions: found.flat() };
}
