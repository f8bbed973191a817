import type { Case } from "./draw.ts";

export interface PartitionState {
  /** The offsets that callbacks have got. */
  readonly delivered: string;
  readonly committed: number | undefined;
}

/** A plain loop that gives the state of a partition after each step. It tells a run when a step is over, so that no run has to sleep. */
export function expectedStates({ steps, reactions, run }: Case, partition: number): PartitionState[] {
  const delivered: number[] = [];
  let committed: number | undefined;
  let position = 0;
  let end = 0;
  let isPaused = false;
  return steps.map((step) => {
    if ("counts" in step) {
      end += step.counts[partition] ?? 0;
      if (step.kind !== "append") position = committed ?? 0;
    } else if (step.partition === partition) {
      if (step.kind === "seek") position = step.offset;
      else isPaused = step.kind === "pause";
    }
    const readableEnd = isPaused ? position : end;
    while (position < readableEnd) {
      const reaction = delivered.includes(position) ? undefined : reactions[partition]?.[position];
      delivered.push(position);
      if (reaction?.kind === "seek") position = reaction.offset;
      else if (reaction?.kind !== "throw") position++;
      if (run.autoCommit || reaction?.kind === "commit") committed = position;
    }
    return { delivered: delivered.join(" "), committed };
  });
}
