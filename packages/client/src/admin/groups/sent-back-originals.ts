// A dead letter that was sent back is in its topic twice, as the original and as the copy. So a reset must not move the group that failed
// back before the original (ADR 0033). The sender notes where the originals are, as docs/internals/formats/send-back.md describes.
import { ProtocolError } from "@ottla/protocol";
import { stallDeadline } from "@ottla/runtime";
import type { ClientContext } from "../../client-context.ts";
import { Consumer } from "../../consumer/consumer.ts";
import type { ReceivedRecord, TopicPartitionOffset } from "../../records.ts";
import { checkedName } from "../../topic/topic.ts";
import { Admin } from "../admin.ts";
import type { CallOptions } from "../call-options.ts";

/** The topic that remembers what was sent back. */
export const SEND_BACK_TOPIC = "ottla-send-back";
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
  const repeated = await findRepeatedOriginals(client, group, offsets, limits);
  if (repeated.length === 0) return;
  const places = repeated
    .slice(0, MAX_NAMED_PARTITIONS)
    .map(({ topic, partition, offset }) => `offset ${offset + 1} of ${topic}-${partition}`);
  const more = repeated.length > places.length ? `, and ${repeated.length - places.length} more partitions have such a limit` : "";
  throw new ProtocolError(
    "POLICY_VIOLATION",
    `Cannot replay: group "${group}" would process dead letters that were sent back to it twice, as the original and as the copy. ` +
      `It can go back as far as ${places.join(", ")}${more}. ` +
      "To process everything once, give the program a new group or id, which reads the originals and skips the copies. " +
      `If a repeat does no harm, or the originals fail again, ${howToForce}`,
  );
}

/** For each partition in which the group would read an original again, the last original. */
async function findRepeatedOriginals(
  client: ClientContext,
  group: string,
  offsets: readonly TopicPartitionOffset[],
  limits: CallOptions,
): Promise<TopicPartitionOffset[]> {
  const admin = new Admin(client.cluster);
  // A negative offset deletes the progress of a share group.
  const wanted = offsets.filter(({ offset }) => offset >= 0);
  if (wanted.length === 0) return [];
  let lastOffsets: Map<string, number> | null;
  try {
    await admin.describeTopics([SEND_BACK_TOPIC], limits);
    lastOffsets = await readLastOffsets(client, group, limits);
  } catch (error) {
    if (error instanceof ProtocolError && error.error === "UNKNOWN_TOPIC_OR_PARTITION") return [];
    if (!(error instanceof ProtocolError && error.error === "TOPIC_AUTHORIZATION_FAILED")) throw error;
    lastOffsets = null;
  }
  if (lastOffsets?.size === 0) return [];
  const committed = new Map(
    (await admin.fetchGroupOffsets(group, [], limits)).map((each) => [`${each.topic}-${each.partition}`, each.offset]),
  );
  // A group without a commit may have been deleted, or be a share group. Either may have processed any record.
  const rewinds = wanted.filter(({ topic, partition, offset }) => offset < (committed.get(`${topic}-${partition}`) ?? Infinity));
  if (rewinds.length === 0) return [];
  if (lastOffsets === null) {
    // The cluster gives this error also if the topic does not exist. A refusal would thus stop resets where nothing was ever sent back.
    client.cluster.logger.warn(
      { group },
      `Cannot tell whether group "${group}" will process dead letters twice that were sent back to it: you lack the permission Read on topic "${SEND_BACK_TOPIC}"`,
    );
    return [];
  }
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

/** The offset of the group's last original, by topic id and partition. */
async function readLastOffsets(client: ClientContext, group: string, limits: CallOptions): Promise<Map<string, number>> {
  const { cluster } = client;
  const what = `Reading "${SEND_BACK_TOPIC}"`;
  const { signal, cancel, onProgress } = stallDeadline(
    cluster.host.clock,
    limits.timeoutMs ?? cluster.requestTimeoutMs,
    what,
    limits.signal,
  );
  try {
    // The open transaction of one sender must not hide what others have sent since.
    const options = { assign: [{ topic: SEND_BACK_TOPIC, partition: 0 }], until: "end", isolation: "read_uncommitted", signal } as const;
    await using consumer = new Consumer<ReceivedRecord>({ ...client, telemetry: null }, options, () => {});
    const lastOffsets = new Map<string, number>();
    for await (const record of consumer) {
      onProgress();
      const original = lastOriginalOf(record);
      if (original?.group !== group) continue;
      const place = `${original.topicId}-${original.partition}`;
      lastOffsets.set(place, Math.max(original.offset, lastOffsets.get(place) ?? 0));
    }
    signal.throwIfAborted();
    cluster.closing.throwIfAborted();
    return lastOffsets;
  } finally {
    cancel();
  }
}
