import type { Clock } from "@ottla/host";
import type { Fact, FactKey } from "@ottla/metadata";
import { pb } from "@ottla/protocol";
import { Digest } from "../state/digest.ts";
import type { FactSnapshot } from "../state/in-flight.ts";
import { belongsInPoint, essenceOf } from "./point-facts.ts";

/** How many facts are handled in one turn of the event loop: a few milliseconds of work. */
const FACTS_PER_TURN = 2000;

export function nextTurn(clock: Clock): Promise<void> {
  return new Promise((resolve) => void clock.soon(resolve));
}

/** A hash of what a restore point with these facts and partitions would restore. An unchanged hash means that no new point is needed. */
export async function fingerprintOf(clock: Clock, facts: FactSnapshot, partitions: readonly pb.PointPartition[]): Promise<Uint8Array> {
  const digest = new Digest();
  let count = 0;
  for (const [, fact] of facts) {
    const essence = essenceOf(fact);
    if (essence !== null) digest.add(essence);
    if (++count % FACTS_PER_TURN === 0) await nextTurn(clock);
  }
  for (const { cut, upload, tiered } of partitions) {
    // A new upload changes the fingerprint even if the offsets are the same, as when a compacted log was uploaded again. That causes a new
    // point, without which the replaced objects could never be deleted.
    digest.add(pb.PointPartition.encode({ cut: cut && { ...cut, leaderEpoch: 0 }, upload, tiered }));
    if (++count % FACTS_PER_TURN === 0) await nextTurn(clock);
  }
  return digest.bytes();
}

type KeyedFact = readonly [FactKey, Fact];

/** The facts that belong in a point, in key order. */
export async function factsForPoint(clock: Clock, facts: FactSnapshot): Promise<pb.MetadataRecord[]> {
  const kept: KeyedFact[] = [];
  let count = 0;
  for (const entry of facts) {
    if (belongsInPoint(entry[1])) kept.push(entry);
    if (++count % FACTS_PER_TURN === 0) await nextTurn(clock);
  }
  return (await sorted(clock, kept)).map(([, record]) => ({ record }));
}

/** A merge sort that regularly yields to the event loop. Array.sort would block the loop for a fifth of a second with 100,000 facts. */
async function sorted(clock: Clock, facts: KeyedFact[]): Promise<KeyedFact[]> {
  if (facts.length <= FACTS_PER_TURN) return facts.sort(([a], [b]) => (a < b ? -1 : 1));
  const left = await sorted(clock, facts.slice(0, facts.length >> 1));
  const right = await sorted(clock, facts.slice(facts.length >> 1));
  const merged: KeyedFact[] = [];
  let at = 0;
  for (const fact of left) {
    for (let next = right[at]; next !== undefined && next[0] < fact[0]; next = right[++at])
      if (merged.push(next) % FACTS_PER_TURN === 0) await nextTurn(clock);
    if (merged.push(fact) % FACTS_PER_TURN === 0) await nextTurn(clock);
  }
  return merged.concat(right.slice(at));
}
