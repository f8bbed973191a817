// Notices that a log has lost records which the database has, and has grown past the stored offset again.
import { Admin, Consumer } from "@ottla/client";
import { type ClientContext, isSameTopicId, type Partition, type RawRecord } from "@ottla/client/internal";
import { murmur2, uuidToText } from "@ottla/protocol";
import type { Position } from "./offset-rows.ts";

export function positionAfter({ cluster }: ClientContext, partition: Partition, record: RawRecord): Position {
  const nextOffset = record.offset + 1;
  return { nextOffset, lastRecord: [record.offset, fingerprintOf(record), partition.epochBefore(nextOffset), cluster.id].join(" ") };
}

/** The record before the position must be within the log's offsets. */
export async function isStillInLog(
  client: ClientContext,
  { topic: { name: topic, id }, partition }: Partition,
  { nextOffset, lastRecord }: Position,
  signal: AbortSignal,
): Promise<boolean> {
  const [storedOffset, fingerprint, epoch, clusterId] = lastRecord?.split(" ") ?? [];
  const offset = nextOffset - 1;
  // An operator has chosen the position.
  if (Number(storedOffset) !== offset) return true;
  const isSameCluster = clusterId === client.cluster.id;
  const history = { topic, partition, leaderEpoch: Number(epoch), endOffset: nextOffset, mayBeEmptyEpoch: !isSameCluster };
  const hasEpoch = (): Promise<boolean> => new Admin(client.cluster).hasHistory(history, { signal });
  const hasTopicIds = !isSameTopicId(topic, uuidToText(id), undefined);
  if (isSameCluster && hasTopicIds && history.leaderEpoch >= 0 && (await hasEpoch())) return true;
  // A mirror has other epochs, so the record decides, unless compaction has removed it.
  const options = { assign: [{ topic, partition, offset }], until: "end", isolation: "read_uncommitted", count: 1, signal } as const;
  await using consumer = new Consumer<RawRecord>({ ...client, telemetry: null }, options, () => {});
  for await (const record of consumer) if (record.offset === offset) return fingerprintOf(record) === fingerprint;
  signal.throwIfAborted();
  return await hasEpoch();
}

function fingerprintOf({ timestamp, key, value }: RawRecord): string {
  return `${timestamp}/${key && murmur2(key)}/${value && murmur2(value)}`;
}
