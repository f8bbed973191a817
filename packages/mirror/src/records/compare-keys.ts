// Checks that both sides of a compacted partition have the same latest value for each key.
import { type DecodedRecord, murmur2 } from "@ottla/protocol";
import { asBuffer, hashOf } from "@ottla/runtime";
import type { Route } from "../route.ts";
import type { Side } from "../side.ts";
import { recordsOf } from "./decode.ts";
import { type Range, readRange } from "./read.ts";

/** This many keys take about 50 MB of memory. A partition with more keys is read in several passes. */
const KEYS_PER_PASS = 250_000;
const MAX_UNHASHED_KEY_BYTES = 31;
/**
 * The most rounds in which the log after the range is searched for newer records of a key. Each round reads what was appended since the
 * previous round. One round is not enough, because compaction may meanwhile replace a record with a newer one beyond the round's end.
 */
const LATER_ROUNDS = 3;

/**
 * @param records the approximate number of records in the range
 * @param options.mayLackKeys whether the target may have deleted keys with tombstones of its own that have expired
 * @returns the first difference as a sentence, or null
 */
export async function compareKeys(
  { source, target }: Route,
  range: Range,
  records: number,
  { mayLackKeys = false } = {},
): Promise<string | null> {
  const passes = Math.max(1, Math.ceil(records / KEYS_PER_PASS));
  for (let pass = 0; pass < passes; pass++) {
    const isInPass = (key: Uint8Array): boolean => (murmur2(key) >>> 0) % passes === pass;
    const [originals, copies] = [new Map<string, number>(), new Map<string, number>()];
    for (const [side, latest] of [
      [source, originals],
      [target, copies],
    ] as const)
      await forEachKey(side, range, isInPass, (key, { offset, value }) => (value === null ? latest.delete(key) : latest.set(key, offset)));
    const differing = new Map([...(mayLackKeys ? [] : originals), ...copies].filter(([key]) => originals.get(key) !== copies.get(key)));
    // A key that has a record after the range is not a difference, because compaction may have removed its records from the range.
    for (const side of [source, target])
      for (let round = 0, from = range.until; round < LATER_ROUNDS && differing.size > 0; round++) {
        const until = await side.offset(range, "stable");
        await forEachKey(side, { ...range, from, until }, isInPass, (key) => differing.delete(key));
        from = Math.max(from, until);
      }
    for (const offset of differing.values()) return `the key of the record at offset ${offset} has another latest value on each side`;
  }
  return null;
}

async function forEachKey(
  side: Side,
  range: Range,
  isWanted: (key: Uint8Array) => boolean,
  visit: (key: string, record: DecodedRecord) => void,
): Promise<void> {
  for await (const batch of readRange(side, range))
    for (const record of await recordsOf(batch, range, side.cluster.host.codecs)) {
      const { key } = record;
      if (key !== null && isWanted(key))
        visit(asBuffer(key.length > MAX_UNHASHED_KEY_BYTES ? hashOf("sha256", key) : key).toString("latin1"), record);
    }
}
