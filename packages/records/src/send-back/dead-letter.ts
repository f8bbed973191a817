import type { Ottla, ReceivedRecord } from "@ottla/client";
import { ProtocolError } from "@ottla/protocol";

/** The prefixes of the headers that say where a dead letter comes from. Ottla's clients write the first, brokers the second (KIP-1191). */
const prefixes = ["dead-letter.", "__dlq.errors."] as const;

export type HeaderPair = readonly [name: string, value: string | Uint8Array | null];

/** A record in a dead-letter topic, where a group puts records that it failed to process. */
export interface DeadLetter {
  /** The topic, partition and offset of the original record. A dead letter that was written by hand may lack the numbers. */
  readonly topic: string;
  readonly partition: number | null;
  readonly offset: number | null;
  /** The group that failed; null for a consumer without one. */
  readonly group: string | null;
  /** The headers of the original record. */
  readonly headers: readonly HeaderPair[];
  /** Whether the dead letter has no whole copy of the record, so that the original has to be read from its topic. */
  readonly lacksOriginal: boolean;
}

/** Reads the origin of a dead letter from its headers.
 * @returns null for a record that is not a dead letter */
export function deadLetterOf(record: ReceivedRecord): DeadLetter | null {
  // A dead letter that has failed again has both kinds of headers. The later ones name the topic that it came from last.
  const last = record.headers.findLast(({ key, value }) => value?.length && prefixes.some((each) => key === `${each}topic`));
  const prefix = prefixes.find((each) => last?.key === `${each}topic`);
  if (prefix === undefined) return null;
  const text = (name: string): string => String(record.header(prefix + name) ?? "");
  const number = (name: string): number | null => (/^\d{1,15}$/.test(text(name)) ? Number(text(name)) : null);
  return {
    topic: text("topic"),
    partition: number("partition"),
    offset: number("offset"),
    group: text("group") || null,
    headers: record.headers.filter(({ key }) => !key.startsWith(prefix)).map(({ key, value }) => [key, value] as const),
    // A broker copies the record only if the group asks for it. A stream application omits what is too large.
    lacksOriginal: prefix === "__dlq.errors." ? record.key === null && record.value === null : text("omitted") !== "",
  };
}

/** Reads the original record that a dead letter refers to.
 * @returns null if its topic does not have it any more */
export async function originalOf(
  ottla: Ottla,
  { topic, partition, offset }: DeadLetter,
  signal: AbortSignal,
): Promise<{ key: Buffer | null; value: Buffer | null; headers: HeaderPair[] } | null> {
  if (partition === null || offset === null) return null;
  await using consumer = ottla.consumer({
    assign: [{ topic, partition, offset: { offset } }],
    until: "end",
    expectsOpenTransactions: true,
    // The record that failed may itself be a copy.
    includesSentBack: true,
    expectsDeletedRecords: true,
    offsetReset: "none",
    signal,
  });
  try {
    for await (const record of consumer) {
      if (record.offset !== offset) return null;
      return { key: record.key, value: record.value, headers: record.headers.map(({ key, value }) => [key, value]) };
    }
  } catch (error) {
    if (!(error instanceof ProtocolError && error.error === "OFFSET_OUT_OF_RANGE")) throw error;
  }
  signal.throwIfAborted();
  return null;
}
