import { seeded } from "../../support/seeded.ts";

export const PARTITIONS = [0, 1, 2];
const STEPS = 12;

/** What the callback does when it gets a message for the first time. `return` leaves the rest of a batch unresolved. */
export type Reaction =
  | { readonly kind: "none" | "throw" | "pause" | "commit" | "return" }
  | { readonly kind: "seek"; readonly offset: number };

/** What the program does once the consumers have nothing left to do. In `rebalance`, a second member joins or leaves. */
export type Step =
  | { readonly kind: "append" | "rebalance" | "restart"; readonly counts: readonly number[] }
  | { readonly kind: "pause" | "resume"; readonly partition: number }
  | { readonly kind: "seek"; readonly partition: number; readonly offset: number };

export interface Case {
  readonly callback: "eachMessage" | "eachBatch";
  readonly run: {
    readonly autoCommit: boolean;
    readonly autoCommitThreshold: number | null;
    readonly partitionsConsumedConcurrently: number;
  };
  readonly maxBytesPerPartition: number;
  /** kafkajs ignores it. */
  readonly rebalancing: "eager" | "cooperative";
  /** By partition and offset. */
  readonly reactions: readonly (readonly Reaction[])[];
  readonly steps: readonly Step[];
}

export function drawCase(seed: number): Case {
  const below = seeded(seed);
  const oneOf = <const T>(first: T, ...others: T[]): T => others[below(others.length + 1)] ?? first;
  const reactions = PARTITIONS.map((): Reaction[] => []);
  const drawMessages = (): number[] =>
    reactions.map((log) => {
      const count = 1 + below(6);
      const end = log.length + count;
      while (log.length < end) {
        const kind = below(3) > 0 ? "none" : oneOf("throw", "pause", "commit", "return", "seek");
        log.push(kind === "seek" ? { kind, offset: below(end) } : { kind });
      }
      return count;
    });
  const steps: Step[] = [{ kind: "append", counts: drawMessages() }];
  const paused = new Set<number>();
  while (steps.length < STEPS) {
    const kind = oneOf("append", "append", "rebalance", "rebalance", "restart", "pause", "seek", "seek");
    const partition = below(PARTITIONS.length);
    if (kind !== "pause" && kind !== "seek") steps.push({ kind, counts: drawMessages() });
    // No seek in a paused partition: kafkajs commits it only after the resume.
    else if (paused.delete(partition)) steps.push({ kind: "resume", partition });
    else if (kind === "seek") steps.push({ kind, partition, offset: below(reactions[partition]?.length ?? 0) });
    else {
      paused.add(partition);
      steps.push({ kind, partition });
    }
  }
  for (const partition of paused) steps.push({ kind: "resume", partition });
  const autoCommit = below(3) > 0;
  return {
    callback: oneOf("eachMessage", "eachBatch"),
    run: { autoCommit, autoCommitThreshold: autoCommit ? oneOf(null, 2) : null, partitionsConsumedConcurrently: oneOf(1, 3) },
    maxBytesPerPartition: oneOf(1, 1 << 20),
    // Without commits, a partition that stays would not be read again as it is in kafkajs.
    rebalancing: autoCommit ? oneOf("eager", "cooperative") : "eager",
    reactions,
    steps,
  };
}
