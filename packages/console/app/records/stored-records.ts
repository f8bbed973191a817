// A decoded record is only a view: encoding its JSON again can give other bytes, for example without the fields that a Protobuf schema
// does not know. So whatever copies such a record reads it again as it is stored.
import { request } from "../api.ts";
import { type DisplayRecord, parseLine } from "./record-store.ts";

/** Records that are at most this far apart are read in one request. */
const MAX_GAP = 20;
const TIMEOUT_MS = 30_000;

export function isDecoded({ keySchema, valueSchema }: DisplayRecord): boolean {
  return keySchema !== undefined || valueSchema !== undefined;
}

/** The same records of one topic, in the same order, with the keys and values that are stored.
 * @throws Error if one has been deleted meanwhile, or the request fails */
export async function storedRecords(records: readonly DisplayRecord[], signal?: AbortSignal): Promise<DisplayRecord[]> {
  const ranges: { topic: string; partition: number; from: number; until: number }[] = [];
  for (const { topic, partition, offset } of records
    .filter(isDecoded)
    .toSorted((a, b) => a.partition - b.partition || a.offset - b.offset)) {
    const last = ranges.at(-1);
    if (last?.partition === partition && offset - last.until <= MAX_GAP) last.until = offset + 1;
    else ranges.push({ topic, partition, from: offset, until: offset + 1 });
  }
  const wanted = new Set(records.map(placeOf));
  const found = new Map<string, DisplayRecord>();
  for (const { topic, partition, from, until } of ranges) {
    const path = `api/topics/${encodeURIComponent(topic)}/records?partition=${partition}&from=${from}&until=${until}&sent-back`;
    const response = await request(path, { signal: AbortSignal.any([AbortSignal.timeout(TIMEOUT_MS), ...(signal ? [signal] : [])]) });
    for (const record of (await response.text()).split("\n").filter(Boolean).map(parseLine))
      if (wanted.has(placeOf(record))) found.set(placeOf(record), record);
  }
  return records.map((record) => {
    const stored = isDecoded(record) ? found.get(placeOf(record)) : record;
    if (stored === undefined) throw new Error(`The record ${placeOf(record)} is no longer in ${record.topic}; search again`);
    return stored;
  });
}

export function placeOf({ partition, offset }: DisplayRecord): string {
  return `${partition}/${offset}`;
}
