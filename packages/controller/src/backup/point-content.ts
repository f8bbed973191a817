import type { Clock } from "@ottla/host";
import type { Fact, FactKey } from "@ottla/metadata";
import { pb } from "@ottla/protocol";
import { Digest } from "../state/digest.ts";
import type { FactSnapshot } from "../state/in-flight.ts";
import { belongsInPoint, essenceOf } from "./point-facts.ts";

/** How many facts are handled in one turn of the event loop: a few milliseconds of work. */
const FACTS_PER_TURN = 2000;

function nextTurn(clock: Clock): Promise<void> {
  return new Promise((resolve) => void clock.soon(resolve));
}

/** A hash of what a point with this content would restore. */
export async function fingerprintOf(clock: Clock, facts: FactSnapshot, partitions: readonly pb.PointPartition[]): Promise<Uint8Array> {
  const digest = new Digest();
  let count = 0;
  for (const [, fact] of facts) {
    const essence = essenceOf(fact);
    if (essence !== null) digest.add(essence);
    if (++count % FACTS_PER_TURN === 0) await nextTurn(clock);
  }
  for (const { cut, upload, tiered } of partitions) {
    // The upload counts, because the objects that compaction has replaced are collected only after a later point.
    digest.add(pb.PointPartition.encode({ cut: cut && { ...cut, leaderEpoch: 0 }, upload, tiered }));
    if (++count % FACTS_PER_TURN === 0) await nextTurn(clock);
  }
  return digest.bytes();
}

/** The facts that belong in a point, in key order. */
export async function factsForPoint(clock: Clock, facts: FactSnapshot): Promise<pb.MetadataRecord[]> {
  const kept: (readonly [FactKey, Fact])[] = [];
  let count = 0;
  for (const entry of facts) {
    if (belongsInPoint(entry[1])) kept.push(entry);
    if (++count % FACTS_PER_TURN === 0) await nextTurn(clock);
  }
  return kept.sort(([a], [b]) => (a < b ? -1 : 1)).map(([, record]) => ({ record }));
}
