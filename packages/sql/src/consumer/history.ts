// Detects that a log has lost records which the database has already applied, even if the log has grown past the stored offset again.
import { Admin, Consumer } from "@ottla/client";
import { asOriginal, type ClientContext, isSameTopicId, type Partition, type RawRecord } from "@ottla/client/internal";
import { murmur2, uuidToText } from "@ottla/protocol";
import type { Position } from "./offset-rows.ts";

/**
 * Stands in for a record's fingerprint (see {@link fingerprintOf}) at an offset that has no record, because it holds a transaction marker
 * or compaction has removed the record.
 */
const NO_RECORD = "none";

export function positionAfter(client: ClientContext, partition: Partition, record: RawRecord): Position {
  const nextOffset = record.offset + 1;
  return positionOf(client, nextOffset, fingerprintOf(record), partition.epochBefore(nextOffset));
}

/** The position for an offset that another consumer has committed. The record before that offset must be within the log's offsets. */
export async function positionAt(
  client: ClientContext,
  partition: Partition,
  { offset, leaderEpoch }: { offset: number; leaderEpoch: number },
  signal: AbortSignal,
): Promise<Position> {
  return positionOf(client, offset, await readFingerprint(client, partition, offset - 1, signal), leaderEpoch);
}

function positionOf({ cluster }: ClientContext, nextOffset: number, fingerprint: string, leaderEpoch: number): Position {
  return { nextOffset, lastRecord: [nextOffset - 1, fingerprint, leaderEpoch, cluster.id].join(" ") };
}

/** Whether the log still has the record that the database applied last. That record's offset must be within the log's offsets. */
export async function isStillInLog(
  client: ClientContext,
  of: Partition,
  { nextOffset, lastRecord }: Position,
  signal: AbortSignal,
): Promise<boolean> {
  const { name: topic, id } = of.topic;
  const [storedOffset, fingerprint, epoch, clusterId] = lastRecord?.split(" ") ?? [];
  const offset = nextOffset - 1;
  // If `last_record` does not belong to `next_offset`, an operator has chosen the position, and there is nothing to compare.
  if (Number(storedOffset) !== offset) return true;
  const isSameCluster = clusterId === client.cluster.id;
  const history = { topic, partition: of.partition, leaderEpoch: Number(epoch), endOffset: nextOffset, mayBeEmptyEpoch: !isSameCluster };
  const hasEpoch = (): Promise<boolean> => new Admin(client.cluster).hasHistory(history, { signal });
  const hasTopicIds = !isSameTopicId(topic, uuidToText(id), undefined);
  if (isSameCluster && hasTopicIds && history.leaderEpoch >= 0 && (await hasEpoch())) return true;
  // The leader epoch has not confirmed the position. That does not prove a loss, because a mirror has the same records as its source under
  // other epochs. So we compare the record itself, unless compaction has removed it.
  const found = await readFingerprint(client, of, offset, signal);
  if (found !== NO_RECORD) return found === fingerprint;
  return (fingerprint === NO_RECORD && !isSameCluster) || (await hasEpoch());
}

async function readFingerprint(
  client: ClientContext,
  { topic: { name: topic }, partition, isSentBack }: Partition,
  offset: number,
  signal: AbortSignal,
): Promise<string> {
  const options = { assign: [{ topic, partition, offset }], until: "end", isolation: "read_uncommitted", count: 1, signal } as const;
  await using consumer = new Consumer<RawRecord>(
    { ...client, telemetry: null },
    { ...options, expectsDeletedRecords: true, includesSentBack: true },
    () => {},
  );
  for await (const record of consumer) if (record.offset === offset) return fingerprintOf(isSentBack ? asOriginal(record) : record);
  signal.throwIfAborted();
  return NO_RECORD;
}

function fingerprintOf({ timestamp, key, value }: RawRecord): string {
  return `${timestamp}/${key && murmur2(key)}/${value && murmur2(value)}`;
}
