// A dead letter that was sent back is in its topic twice, as the original and as the copy. So a reset must not move the group that failed
// back before the original (ADR 0033). The sender notes where the originals are, as docs/internals/formats/send-back.md describes.
import { MOVED_FROM, ONLY_FOR, onlyForValue, ProtocolError, SEND_BACK_TOPIC } from "@ottla/protocol";
import { stallDeadline } from "@ottla/runtime";
import type { ClientContext } from "../../client-context.ts";
import type { Assignable } from "../../consumer/api.ts";
import { Consumer } from "../../consumer/consumer.ts";
import type { ReceivedRecord, TopicPartitionOffset } from "../../records.ts";
import { checkedName } from "../../topic/topic.ts";
import { Admin } from "../admin.ts";
import type { CallOptions } from "../call-options.ts";

export const LAST_ORIGINAL_PREFIX = "last-original/";
const MAX_NAMED_PARTITIONS = 10;

/** The last record of a partition that has a copy for a group. */
export interface LastOriginal {
  readonly group: string;
  readonly topicId: string;
  readonly partition: number;
  readonly offset: number;
}

/** @returns null for any other record of {@link SEND_BACK_TOPIC} */
export function lastOriginalOf({ key, value }: Pick<ReceivedRecord, "key" | "value">): LastOriginal | null {
  if (value === null || !String(key).startsWith(LAST_ORIGINAL_PREFIX)) return null;
  try {
    const original = JSON.parse(String(value)) as LastOriginal;
    return Number.isSafeInteger(original.offset) ? original : null;
  } catch {
    return null;
  }
}

export interface Replay {
  readonly group: string;
  /** Where the group is to continue. */
  readonly offsets: readonly TopicPartitionOffset[];
  /** How the caller overrides the refusal, such as "add --force". */
  readonly howToForce: string;
}

/** @throws ProtocolError POLICY_VIOLATION if the group would read both the original of a dead letter and the copy that was sent back */
export async function checkReplay(client: ClientContext, { group, offsets, howToForce }: Replay, limits: CallOptions): Promise<void> {
  for (const { topic } of offsets) checkedName(topic);
  // A negative offset deletes the progress of a share group.
  const wanted = offsets.filter(({ offset }) => offset >= 0);
  if (wanted.length === 0) return;
  const lastOffsets = await readLastOffsets(client, group, limits);
  if (lastOffsets?.size === 0) return;
  const admin = new Admin(client.cluster);
  const committed = new Map(
    (await admin.fetchGroupOffsets(group, [], limits)).map((each) => [`${each.topic}-${each.partition}`, each.offset]),
  );
  // A group without a commit may have been deleted, or be a share group. Either may have processed any record.
  const rewinds = wanted.filter(({ topic, partition, offset }) => offset < (committed.get(`${topic}-${partition}`) ?? Infinity));
  if (rewinds.length === 0) return;
  if (lastOffsets === null) return await checkForCopies(client, { group, offsets: rewinds, howToForce }, limits);
  const repeated = await findRepeatedOriginals(admin, rewinds, lastOffsets, limits);
  if (repeated.length === 0) return;
  const places = repeated
    .slice(0, MAX_NAMED_PARTITIONS)
    .map(({ topic, partition, offset }) => `offset ${offset + 1} of ${topic}-${partition}`);
  const more = repeated.length > places.length ? `, and ${repeated.length - places.length} more partitions have such a limit` : "";
  throw new ProtocolError(
    "POLICY_VIOLATION",
    `Cannot replay: group "${group}" would process dead letters that were sent back to it twice, as the original and as the copy. ` +
      `It can go back as far as ${places.join(", ")}${more}. ${waysOut(howToForce)}`,
  );
}

/** For each partition in which the group would read an original again, the last original. */
async function findRepeatedOriginals(
  admin: Admin,
  rewinds: readonly TopicPartitionOffset[],
  lastOffsets: ReadonlyMap<string, number>,
  limits: CallOptions,
): Promise<TopicPartitionOffset[]> {
  const topics = await admin.describeTopics([...new Set(rewinds.map(({ topic }) => topic))], limits);
  const ids = new Map(topics.map(({ name, id }) => [name, id]));
  const originals = rewinds.flatMap(({ topic, partition, offset }) => {
    const last = lastOffsets.get(`${ids.get(topic)}-${partition}`) ?? -1;
    return offset <= last ? { topic, partition, offset: last } : [];
  });
  if (originals.length === 0) return [];
  // Once retention has deleted an original, the group reads only its copy.
  const starts = await admin.listOffsets(
    originals.map(({ topic, partition }) => ({ topic, partition, at: "earliest" })),
    limits,
  );
  const startOf = new Map(starts.map(({ topic, partition, offset }) => [`${topic}-${partition}`, offset]));
  return originals.filter(({ topic, partition, offset }) => offset >= (startOf.get(`${topic}-${partition}`) ?? 0));
}

/**
 * The check for a user who may not read {@link SEND_BACK_TOPIC}. Most copies follow their original in its partition and do not say where it
 * is, so any copy among the records that the group is to read refuses the reset. A copy with an edited key names its original, and may be
 * anywhere in the other partitions.
 */
async function checkForCopies(client: ClientContext, { group, offsets, howToForce }: Replay, limits: CallOptions): Promise<void> {
  const lacks = `you lack the permission Read on topic "${SEND_BACK_TOPIC}"`;
  for (const [topic, places] of Map.groupBy(offsets, (each) => each.topic)) {
    const address = onlyForValue(topic, group);
    const starts = new Map(places.map(({ partition, offset }) => [partition, offset]));
    const isReplayed = (partition: number, offset: number): boolean => offset >= (starts.get(partition) ?? Infinity);
    // A partition is searched from its beginning unless it is the only one that is replayed.
    const assign: Assignable[] = [{ topic, offset: "beginning" }];
    if (places.length === 1) assign.push(...places.map(({ partition, offset }) => ({ topic, partition, offset })));
    client.cluster.logger.info({ group }, `Searching "${topic}" for dead letters that were sent back to the group, because ${lacks}`);
    try {
      for await (const { partition, offset, headers } of readToEnd(client, topic, assign, limits)) {
        if (String(headers.findLast(({ key }) => key === ONLY_FOR)?.value) !== address) continue;
        const original = /^(\d+)\/(\d+)$/.exec(String(headers.findLast(({ key }) => key === MOVED_FROM)?.value));
        if (original === null ? isReplayed(partition, offset) : isReplayed(Number(original[1]), Number(original[2])))
          throw new ProtocolError(
            "POLICY_VIOLATION",
            `Cannot replay: group "${group}" may process a dead letter twice, as the original and as the copy that was sent back to it at offset ${offset} of ${topic}-${partition}. ` +
              `A reset to after the original is safe, but to find the original ${lacks}. ${waysOut(howToForce)}`,
          );
      }
    } catch (error) {
      // This user can only plan a reset: committing an offset needs the permission Read on its topic too.
      if (!isDenial(error)) throw error;
    }
  }
}

function waysOut(howToForce: string): string {
  return (
    "To process everything once, give the program a new group or id, which reads the originals and skips the copies. " +
    `If a repeat does no harm, or the originals fail again, ${howToForce}`
  );
}

function isDenial(error: unknown): boolean {
  return error instanceof ProtocolError && error.error === "TOPIC_AUTHORIZATION_FAILED";
}

/** The offset of the group's last original, by topic id and partition.
 * @returns null if the user may not read {@link SEND_BACK_TOPIC} */
async function readLastOffsets(client: ClientContext, group: string, limits: CallOptions): Promise<Map<string, number> | null> {
  const lastOffsets = new Map<string, number>();
  try {
    await new Admin(client.cluster).describeTopics([SEND_BACK_TOPIC], limits);
    for await (const record of readToEnd(
      client,
      SEND_BACK_TOPIC,
      [{ topic: SEND_BACK_TOPIC, partition: 0, offset: "beginning" }],
      limits,
    )) {
      const original = lastOriginalOf(record);
      if (original?.group !== group) continue;
      const place = `${original.topicId}-${original.partition}`;
      lastOffsets.set(place, Math.max(original.offset, lastOffsets.get(place) ?? 0));
    }
  } catch (error) {
    if (isDenial(error)) return null;
    // Ottla tells every user that the topic does not exist. Apache Kafka tells only those who may describe it.
    if (!(error instanceof ProtocolError && error.error === "UNKNOWN_TOPIC_OR_PARTITION")) throw error;
  }
  return lastOffsets;
}

async function* readToEnd(
  client: ClientContext,
  topic: string,
  assign: readonly Assignable[],
  limits: CallOptions,
): AsyncGenerator<ReceivedRecord> {
  const { cluster } = client;
  const timeoutMs = limits.timeoutMs ?? cluster.requestTimeoutMs;
  const { signal, cancel, onProgress } = stallDeadline(cluster.host.clock, timeoutMs, `Reading "${topic}"`, limits.signal);
  try {
    const options = {
      assign,
      until: "end",
      // The open transaction of one sender must not hide what others have sent since.
      isolation: "read_uncommitted",
      // There is nothing to read after an offset that is beyond the end.
      offsetReset: "latest",
      expectsDeletedRecords: true,
      includesSentBack: true,
      signal,
    } as const;
    await using consumer = new Consumer<ReceivedRecord>({ ...client, telemetry: null }, options, () => {});
    for await (const { records } of consumer.batches()) {
      onProgress();
      yield* records;
    }
    signal.throwIfAborted();
    cluster.closing.throwIfAborted();
  } finally {
    cancel();
  }
}
