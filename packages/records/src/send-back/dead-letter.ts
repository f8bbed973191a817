import type { Ottla, ReceivedRecord } from "@ottla/client";
import { asOriginal } from "@ottla/client/internal";
import { originalTopicOf, ProtocolError, sentBackPartition, sentBackTopic } from "@ottla/protocol";

/** The prefixes of the headers that say where a dead letter comes from, by who writes them. Brokers do so for share groups (KIP-1191). */
const prefixes = {
  ottla: "dead-letter.",
  broker: "__dlq.errors.",
  connect: "__connect.errors.",
  kafkaStreams: "__streams.errors.",
  spring: "kafka_dlt-original-",
} as const;
const writers = Object.keys(prefixes) as (keyof typeof prefixes)[];

export type HeaderPair = readonly [name: string, value: string | Uint8Array | null];

/** The content of the record that a group failed to process. */
export interface Original {
  readonly key: Uint8Array | string | null;
  readonly value: Uint8Array | string | null;
  readonly headers: readonly HeaderPair[];
  readonly timestamp: number;
}

/** A record in a dead-letter topic, where a group puts records that it failed to process. */
export interface DeadLetter {
  readonly writer: (typeof writers)[number];
  /** The topic and partition of the original record. A dead letter that was written by hand may lack the number. */
  readonly topic: string;
  readonly partition: number | null;
  /** The group that failed; null for a consumer without one. */
  readonly group: string | null;
  /** Where the record that failed is stored, which may be a copy that was sent back before; null if the dead letter does not say. */
  readonly source: { readonly topic: string; readonly partition: number; readonly offset: number } | null;
  /** null if the dead letter has no whole copy of the record, which then has to be read from {@link source}. */
  readonly original: Original | null;
}

/** Reads the origin of a dead letter from its headers.
 * @returns null for a record that is not a dead letter */
export function deadLetterOf(record: ReceivedRecord): DeadLetter | null {
  // A dead letter that has failed again may have several kinds of headers. The later ones name the topic that it came from last.
  const [writer] = record.headers
    .toReversed()
    .flatMap(({ key, value }) => writers.filter((each) => value?.length && key === `${prefixes[each]}topic`));
  if (writer === undefined) return null;
  const text = (name: string): string => String(record.header(prefixes[writer] + name) ?? "");
  const number = (name: string): number | null => {
    const bytes = record.header(prefixes[writer] + name);
    if (writer !== "spring") return /^-?\d{1,15}$/.test(text(name)) ? Number(text(name)) : null;
    return bytes?.length === 4 ? bytes.readInt32BE() : bytes?.length === 8 ? Number(bytes.readBigInt64BE()) : null;
  };
  const group = text("group") || null;
  const [offset, shown] = [number("offset"), number("partition")];
  // If a sent-back copy fails again, a client's dead letter has the original topic and a negative partition. A broker's dead letter has the
  // topic and partition in which the copy is stored.
  const isCopy = shown !== null && shown < 0;
  const partition = isCopy ? sentBackPartition(shown) : shown;
  const storedIn = isCopy && group !== null ? sentBackTopic(group, text("topic")) : text("topic");
  // A broker copies the record only if the group asks for it. A stream application omits what is too large.
  const lacksOriginal = writer === "broker" ? record.key === null && record.value === null : text("omitted") !== "";
  const own = record.headers.filter(({ key }) => !key.startsWith(writer === "spring" ? "kafka_dlt-" : prefixes[writer]));
  const copy = { ...record, headers: own, timestamp: number("timestamp") ?? record.timestamp, header: () => undefined };
  return {
    writer,
    topic: originalTopicOf(storedIn) ?? storedIn,
    partition,
    group,
    source: partition === null || offset === null ? null : { topic: storedIn, partition, offset },
    original: lacksOriginal ? null : originalIn(copy),
  };
}

function originalIn(record: ReceivedRecord): Original {
  const { key, value, headers, timestamp } = asOriginal(record);
  return { key, value, headers: headers.map((header) => [header.key, header.value]), timestamp };
}

/** Reads the record that a dead letter refers to.
 * @returns null if its topic does not have it any more */
export async function readOriginal(ottla: Ottla, { source }: DeadLetter, signal: AbortSignal): Promise<Original | null> {
  if (source === null) return null;
  await using consumer = ottla.consumer({
    assign: [{ ...source, offset: { offset: source.offset } }],
    until: "end",
    expectsOpenTransactions: true,
    includesSentBack: true,
    expectsDeletedRecords: true,
    offsetReset: "none",
    signal,
  });
  try {
    for await (const record of consumer) return record.offset === source.offset ? originalIn(record) : null;
  } catch (error) {
    if (!(error instanceof ProtocolError && ["OFFSET_OUT_OF_RANGE", "UNKNOWN_TOPIC_OR_PARTITION"].includes(error.error))) throw error;
  }
  signal.throwIfAborted();
  return null;
}
