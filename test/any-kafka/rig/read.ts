import type { ConsumerOptions, Ottla, ReceivedRecord } from "@ottla/client";

/** Reads a topic from its beginning to its present end. */
export async function readAll(ottla: Ottla, topic: string, options: Partial<ConsumerOptions<string>> = {}): Promise<ReceivedRecord[]> {
  await using consumer = ottla.consumer({ assign: [topic], until: "end", ...options });
  const records: ReceivedRecord[] = [];
  for await (const record of consumer) records.push(record);
  return records;
}

export function valuesOf(records: readonly ReceivedRecord[]): string[] {
  return records.map(({ value }) => String(value));
}

/** Takes the next records of a consumer's iterator, and returns them as "offset:value". */
export async function take(records: AsyncIterator<ReceivedRecord, unknown>, count: number): Promise<string[]> {
  const taken: string[] = [];
  while (taken.length < count) {
    const next = await records.next();
    if (next.done === true) break;
    taken.push(`${next.value.offset}:${String(next.value.value)}`);
  }
  return taken;
}
