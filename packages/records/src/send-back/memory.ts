// Which dead letters have been sent back. A compacted topic remembers it, because committed offsets can expire, and cannot describe single
// records (docs/internals/formats/send-back.md).
import type { Ottla, OutgoingRecord } from "@ottla/client";
import { stallDeadline } from "@ottla/host";
import { ProtocolError, SEND_BACK_TOPIC } from "@ottla/protocol";
import { InputError } from "../errors.ts";
import { findTopic } from "../find-topic.ts";
import { mergeRanges, type OffsetRange } from "./offset-ranges.ts";

/** The open transaction of a sender that has died hides later records of the memory topic until it times out. This limit is longer. */
const SILENCE_MS = 90_000;

/** For each partition of a dead-letter topic, the offsets that need not be sent back any more. */
export type SentRanges = Map<number, OffsetRange[]>;

export interface DeadLetterTopic {
  readonly name: string;
  readonly id: string;
  readonly partitions: readonly { readonly partition: number }[];
}

/** The transactional id of a sender. Up to release 0.1.0 it was also the consumer group whose offsets were the memory. */
export function senderIdOf(topic: string): string {
  return `${SEND_BACK_TOPIC}.${topic}`;
}

export async function describeTopic(ottla: Ottla, name: string, signal: AbortSignal): Promise<DeadLetterTopic> {
  const [described] = await ottla.admin().describeTopics([name], { signal });
  if (described === undefined) throw new ProtocolError("UNKNOWN_TOPIC_OR_PARTITION", `There is no topic "${name}"`);
  return described;
}

/** The key has the topic's id, because the offsets of a topic that is deleted and created again start over. */
function keyPrefixOf({ id }: DeadLetterTopic): string {
  return `${id}/`;
}

export function memoryRecord(topic: DeadLetterTopic, partition: number, sent: readonly OffsetRange[]): OutgoingRecord {
  return { partition: 0, key: keyPrefixOf(topic) + partition, value: JSON.stringify({ topic: topic.name, sent }) };
}

/** A record that tells a reader when it has seen everything that was written before. */
export const BARRIER: OutgoingRecord = { partition: 0, key: "barrier", value: "" };

/** Reads what the memory topic has about a dead-letter topic.
 * @param barrier the offset of a committed {@link BARRIER}, up to which it reads; null to stop at the first open transaction */
export async function readMemory(ottla: Ottla, topic: DeadLetterTopic, barrier: number | null, parent: AbortSignal): Promise<SentRanges> {
  const sent: SentRanges = new Map();
  const prefix = keyPrefixOf(topic);
  ottla.neverAutoCreate(SEND_BACK_TOPIC);
  if (barrier === null && (await findTopic(ottla.admin(), SEND_BACK_TOPIC, parent)) === null) return sent;
  const { signal, cancel, onProgress } = stallDeadline(
    ottla.context.cluster.host.clock,
    SILENCE_MS,
    `Reading "${SEND_BACK_TOPIC}"`,
    parent,
  );
  try {
    const assign = [{ topic: SEND_BACK_TOPIC, partition: 0 }];
    await using consumer = ottla.consumer({ assign, offsetReset: "earliest", signal, ...(barrier === null && { until: "end" }) });
    for await (const { offset, key, value } of consumer) {
      onProgress();
      if (String(key).startsWith(prefix)) sent.set(Number(String(key).slice(prefix.length)), parseRanges(value, offset));
      if (barrier !== null && offset >= barrier) break;
    }
    signal.throwIfAborted();
    ottla.context.cluster.closing.throwIfAborted();
    return sent;
  } finally {
    cancel();
  }
}

/** Adds what release 0.1.0 has sent back.
 * @returns the partitions for which `sent` did not know that yet */
export async function addGroupOffsets(ottla: Ottla, { name }: DeadLetterTopic, sent: SentRanges, signal: AbortSignal): Promise<number[]> {
  const changed: number[] = [];
  for (const { topic, partition, offset } of await ottla.admin().fetchGroupOffsets(senderIdOf(name), [], { signal })) {
    const ranges = sent.get(partition) ?? [];
    if (topic !== name || offset <= firstUnsentOffset(ranges)) continue;
    sent.set(partition, mergeRanges(ranges, [[0, offset]]));
    changed.push(partition);
  }
  return changed;
}

export function firstUnsentOffset([first]: readonly OffsetRange[]): number {
  return first?.[0] === 0 ? first[1] : 0;
}

/** The dead letters of a topic that have been sent back. */
export async function findSentBack(ottla: Ottla, name: string, signal: AbortSignal): Promise<SentRanges> {
  const topic = await describeTopic(ottla, name, signal);
  const sent = await readMemory(ottla, topic, null, signal);
  await addGroupOffsets(ottla, topic, sent, signal);
  return sent;
}

/** A tombstone forgets the partition. */
function parseRanges(value: Buffer | null, offset: number): OffsetRange[] {
  if (value === null) return [];
  const isRange = (range: unknown): range is OffsetRange => Array.isArray(range) && range.length === 2 && range.every(Number.isSafeInteger);
  try {
    const { sent } = JSON.parse(String(value)) as { sent: unknown };
    if (Array.isArray(sent) && sent.every(isRange)) return sent;
    throw new TypeError('"sent" is not a list of ranges');
  } catch (cause) {
    throw new InputError(`Cannot tell what was sent back: another program wrote offset ${offset} of topic "${SEND_BACK_TOPIC}"`, { cause });
  }
}
