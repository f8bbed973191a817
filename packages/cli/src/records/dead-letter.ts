import type { Ottla, ReceivedRecord } from "@ottla/client";

/** The prefixes of the headers that say where a dead letter comes from. Ottla's clients write the first, brokers the second (KIP-1191). */
const prefixes = ["dead-letter.", "__dlq.errors."] as const;

/** A record in a dead-letter topic, where a group puts records that it failed to process. */
export interface DeadLetter {
  /** The topic, partition and offset of the original record. */
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
  /** The headers of the original record. */
  readonly headers: readonly (readonly [string, Buffer | null])[];
  /** Whether the broker wrote the dead letter without a copy of key and value, so that the original has to be read from its topic. */
  readonly isEmpty: boolean;
}

/** Reads the origin of a dead letter from its headers.
 * @returns null for a record that is not a dead letter */
export function deadLetterOf(record: ReceivedRecord): DeadLetter | null {
  // A dead letter that has failed again has both kinds of headers. The later ones name the topic that it came from last.
  const last = record.headers.findLast(({ key, value }) => value?.length && prefixes.some((each) => key === `${each}topic`));
  const prefix = prefixes.find((each) => last?.key === `${each}topic`);
  if (prefix === undefined) return null;
  const text = (name: string): string => String(record.header(prefix + name) ?? "");
  return {
    topic: text("topic"),
    partition: Number(text("partition")),
    offset: Number(text("offset")),
    headers: record.headers.filter(({ key }) => !key.startsWith(prefix)).map(({ key, value }) => [key, value] as const),
    isEmpty: prefix === "__dlq.errors." && record.key === null && record.value === null,
  };
}

/** Reads the original record that a dead letter refers to.
 * @returns null if its topic does not have it any more */
export async function originalOf(
  ottla: Ottla,
  { topic, partition, offset }: DeadLetter,
  signal: AbortSignal,
): Promise<ReceivedRecord | null> {
  await using consumer = ottla.consumer({
    assign: [{ topic, partition, offset: { offset } }],
    until: "end",
    expectsOpenTransactions: true,
    offsetReset: "earliest",
    signal,
  });
  for await (const { records } of consumer.batches()) return records.find((record) => record.offset === offset) ?? null;
  return null;
}
