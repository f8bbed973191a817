import type { Admin } from "@ottla/client";
import { type Clock, delay } from "@ottla/host";
import { partitionName } from "../task/input.ts";

/** A transaction that is still open looks the same as one without markers, and may stay open for minutes. */
const MAX_WAIT_MS = 1_000;
const RETRY_MS = 20;
const MAX_SILENCE_MS = 5_000;

/**
 * Waits briefly until all present records of the topics can be read. Kafka responds to a commit before it writes the markers, so a table
 * could otherwise lack records that were committed before the program started.
 * @throws ProtocolError
 */
export async function waitForMarkers(admin: Admin, clock: Clock, topics: readonly string[]): Promise<void> {
  const limits = { silenceMs: MAX_SILENCE_MS };
  const queries = (await admin.describeTopics(topics, limits)).flatMap(({ name: topic, partitions }) =>
    partitions.map(({ partition }) => ({ topic, partition, at: "latest" as const })),
  );
  const ends = new Map((await admin.listOffsets(queries, limits)).map((end) => [partitionName(end), end.offset]));
  const untilMs = clock.monotonicMs() + MAX_WAIT_MS;
  while (clock.monotonicMs() < untilMs) {
    const stable = await admin.listOffsets(queries, { ...limits, isolation: "read_committed" });
    if (stable.every((each) => each.offset >= (ends.get(partitionName(each)) ?? 0))) return;
    await delay(clock, RETRY_MS);
  }
}
