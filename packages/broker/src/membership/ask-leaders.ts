import type { ClusterImage } from "@ottla/metadata";
import { pb, services, type Uuid, uuidToBytes } from "@ottla/protocol";
import type { AskBroker } from "../ask-broker.ts";

const TIMEOUT_MS = 5_000;
const NO_LEADER = -1;

interface OffsetQuery {
  readonly log: { readonly topicId: Uuid; readonly partition: number };
  /** Asks for the first record at or after this offset, in place of the timestamp. */
  readonly atOffset?: number;
  /** Replaces the timestamp that all queries share. */
  readonly timestamp?: number;
}

/** Lists an offset for each query, at the leader of its partition. A query is left out if there is no leader, or the leader fails. */
export async function askLeaders<Query extends OffsetQuery>(
  { image, askBroker }: { readonly image: Pick<ClusterImage, "topic">; readonly askBroker: AskBroker },
  queries: readonly Query[],
  { timestamp, isolation }: { readonly timestamp: number; readonly isolation: number },
  signal?: AbortSignal,
): Promise<Map<Query, number>> {
  const byLeader = Map.groupBy(queries, ({ log }) => image.topic(log.topicId)?.partitions[log.partition]?.leader ?? NO_LEADER);
  byLeader.delete(NO_LEADER);
  const offsets = new Map<Query, number>();
  const lookups = Array.from(byLeader, async ([leader, asked]) => {
    const partitions = asked.map(({ log: { topicId, partition }, atOffset, timestamp: own }) => ({
      topicId: uuidToBytes(topicId),
      partition,
      timestamp: own ?? timestamp,
      leaderEpoch: -1,
      atOffset,
    }));
    const call = { case: "listOffsets", value: { isolation, partitions } } as const;
    const request = pb.CallRequest.encode({ correlationId: 1, timeoutMs: TIMEOUT_MS, call });
    const { answer } = pb.CallResponse.decode(await askBroker(leader, services.call, [request], signal));
    for (const [at, query] of asked.entries()) {
      const listed = answer.case === "listOffsets" ? answer.value.partitions[at] : undefined;
      if (listed?.errorCode === 0) offsets.set(query, listed.offset);
    }
  });
  await Promise.allSettled(lookups);
  return offsets;
}
