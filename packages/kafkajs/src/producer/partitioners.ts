import { randomInt } from "node:crypto";
import { murmur2 } from "@ottla/protocol";
import type { PartitionMetadata } from "../api/client.ts";
import type { ICustomPartitioner } from "../api/producer.ts";

const SEED = 0x9747b28c;
const MULTIPLIER = 0x5bd1e995;

const javaCompatible = partitionerWith(murmur2);

/** Each takes a message's own partition, or else a hash of its key. Messages without either take turns. */
export const Partitioners: Record<"DefaultPartitioner" | "JavaCompatiblePartitioner" | "LegacyPartitioner", ICustomPartitioner> = {
  DefaultPartitioner: javaCompatible,
  JavaCompatiblePartitioner: javaCompatible,
  LegacyPartitioner: partitionerWith(legacyHash),
};

function partitionerWith(hash: (key: Uint8Array) => number): ICustomPartitioner {
  return () => {
    const turns = new Map<string, { next: number }>();
    return ({ topic, partitionMetadata, message: { partition, key } }) => {
      if (partition != null) return partition;
      if (key != null) return (hash(Buffer.isBuffer(key) ? key : Buffer.from(`${key}`)) & 0x7fff_ffff) % partitionMetadata.length;
      let turn = turns.get(topic);
      if (turn === undefined) turns.set(topic, (turn = { next: randomInt(1 << 20) }));
      return nextWithLeader(partitionMetadata, turn);
    };
  };
}

function nextWithLeader(partitions: readonly PartitionMetadata[], turn: { next: number }): number {
  for (let tried = 0; tried < partitions.length; tried++) {
    turn.next = (turn.next + 1) % partitions.length;
    const candidate = partitions[turn.next];
    if (candidate !== undefined && candidate.leader >= 0) return candidate.partitionId;
  }
  return ++turn.next % partitions.length;
}

/** The hash of kafkajs 1. Unlike murmur2 it multiplies in floating point, which loses low bits, and mixes a last short word in twice. */
function legacyHash(key: Uint8Array): number {
  const padded = Buffer.concat([key, Buffer.alloc(3)]);
  const fold = (value: number, bits: number): number => value ^ (value >>> bits);
  let hash = SEED ^ key.length;
  let word = 0;
  for (let at = 0; at < key.length; at += 4) {
    word = padded.readInt32LE(at);
    hash = (hash * MULTIPLIER) ^ (fold(word * MULTIPLIER, 24) * MULTIPLIER);
  }
  if (key.length % 4 > 0) hash = (hash ^ word) * MULTIPLIER;
  return fold(fold(hash, 13) * MULTIPLIER, 15);
}
