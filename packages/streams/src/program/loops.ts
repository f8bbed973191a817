import { OptionError } from "@ottla/client";
import type { StreamRecord } from "../record.ts";
import type { Step, StepProcessor } from "./step.ts";

/** The kinds of steps that can drop records. A loop with such a step counts as intended, for example to retry failed records later. */
const DROPPING_KINDS = /^(filter|branch .*|flatMap|process)$/;
/** A record that is still in a loop after this many simulated rounds is assumed to loop forever. */
const MAX_ROUNDS = 10_000;
/** Each task simulates the loops only for this many of its first records, because one simulation may take {@link MAX_ROUNDS} rounds. */
const MAX_SIMULATED_RECORDS = 100;

/** The steps of a loop, from one that reads a topic to one that writes to the same topic. */
export type Loop = readonly Step[];

export interface Loops {
  /** The loops whose steps only convert records, keyed by their first step. A record leaves such a loop only if its value becomes null;
   * {@link withEndlessLoopCheck} checks that by simulation. */
  readonly convertingLoops: ReadonlyMap<Step, readonly Loop[]>;
  /** The topics of other loops that may be endless. The program logs a warning for each. */
  readonly topics: readonly string[];
}

/** Finds the loops of a program that writes to a topic that it also reads. What happens to a loop depends on its steps:
 * 1. No step drops a record or changes its value. No record can leave the loop, so the program is rejected.
 * 2. All steps only convert records, and one is a `map`. A record leaves the loop if `map` returns null, so this is checked at run time.
 * 3. Any other loop gets a warning, unless it counts as intended: see {@link DROPPING_KINDS}.
 *
 * A step "only converts" if it is stateless and has exactly one output for each record. Only such a step has a `convert` function.
 * @throws OptionError for a loop that no record can leave */
export function findLoops(steps: readonly Step[]): Loops {
  const convertingLoops = new Map<Step, Loop[]>();
  const topics = new Set<string>();
  for (const writer of steps) {
    const { writes } = writer;
    if (writes === null || writes.isInternal) continue;
    // A step of kind `late` only declares the topic for the late records of a window step. That window step is its input and does the
    // writing, so the loop ends there.
    const isLate = writer.kind === "late";
    const lastStep = isLate ? writer.inputs[0] : writer;
    for (const reader of readersOf(writes.name, steps)) {
      if (lastStep === undefined) continue;
      // Case 1. Of the converting steps, only `map` changes values.
      if (findPath(reader, lastStep, steps, (step) => step.convert !== null && step.kind !== "map") !== null)
        throwEndlessLoop(writes.name, isLate);
      // Case 2. A loop of late records cannot be simulated, because its window step has state.
      const loop = isLate ? null : findPath(reader, lastStep, steps, (step) => step.convert !== null);
      if (loop !== null) convertingLoops.set(reader, [...(convertingLoops.get(reader) ?? []), loop]);
      // Case 3. A loop of late records gets the warning even if one of its steps can drop records.
      else if (findPath(reader, lastStep, steps, (step) => isLate || !DROPPING_KINDS.test(step.kind)) !== null) topics.add(writes.name);
    }
  }
  return { convertingLoops, topics: [...topics] };
}

function throwEndlessLoop(topic: string, isLate: boolean): never {
  if (isLate)
    throw new OptionError(
      "lateTopic",
      `Cannot write late records to "${topic}", the topic that they are read from: they would be late again and loop forever`,
    );
  throw new OptionError(
    "program",
    `Cannot write the records of "${topic}" to "${topic}": each would loop forever. Write to another topic, or drop finished records before writing, for example with filter`,
  );
}

function readersOf(topic: string, steps: readonly Step[]): Step[] {
  return steps.filter(({ reads }) => reads?.name === topic && !reads.isInternal);
}

/** Finds the shortest path from one step to another, also through topics.
 * @param passes whether the path may continue through a step
 * @returns null if there is none */
function findPath(from: Step, to: Step, all: readonly Step[], passes: (step: Step) => boolean): readonly Step[] | null {
  // Breadth-first search. `before` maps each step that was reached to its predecessor, and the loop also visits the entries that it adds.
  const before = new Map<Step, Step | null>([[from, null]]);
  for (const [step] of before) {
    if (step === to) {
      const path: Step[] = [];
      for (let at: Step | null = to; at !== null; at = before.get(at) ?? null) path.unshift(at);
      return path;
    }
    if (passes(step)) for (const next of nextOf(step, all)) if (!before.has(next)) before.set(next, step);
  }
  return null;
}

/** The steps that get the records of a step. */
function nextOf(step: Step, all: readonly Step[]): Step[] {
  const { writes } = step;
  // For an internal topic, `topicPeer` is the step that reads it.
  if (writes !== null) return writes.isInternal ? [step.topicPeer].filter((beyond) => beyond !== null) : readersOf(writes.name, all);
  // In a stream-table join only the stream's records give output, so a path does not continue from the table into the join.
  const isStreamTableJoin = ({ inputs, table }: Step): boolean => table === null && (inputs[1]?.table ?? null) !== null;
  return all.filter((next) => (isStreamTableJoin(next) ? next.inputs[0] === step : next.inputs.includes(step)));
}

/**
 * Wraps the worker (the running instance) of the step at which `loops` begin, so that it throws for a record that would never leave one of
 * them. Before the wrapper forwards a record, it simulates each loop by applying the loop's conversions round after round.
 */
export function withEndlessLoopCheck(loops: readonly Loop[], worker: StepProcessor): StepProcessor {
  let simulationsLeft = MAX_SIMULATED_RECORDS;
  return {
    take(record, input) {
      if (simulationsLeft > 0 && record.value !== null) {
        simulationsLeft--;
        const endless = loops.find((loop) => !leavesLoop(record, loop));
        if (endless !== undefined)
          throw new Error(
            `The output for this record is written back to "${endless[0]?.reads?.name}", and would loop forever. Write to another topic, or drop finished records before writing, for example with filter`,
          );
      }
      worker.take(record, input);
    },
  };
}

/** Whether a record leaves a loop: whether its value becomes null after some rounds. */
function leavesLoop(record: StreamRecord, loop: Loop): boolean {
  let next = record;
  let written: { readonly key: Uint8Array | null; readonly value: Uint8Array } | null = null;
  try {
    for (let round = 0; round < MAX_ROUNDS; round++)
      for (const { convert, reads, writes } of loop) {
        if (convert !== null) next = convert(next);
        if (next.value === null) return true;
        // A record that passes through a topic is encoded by the step that writes it, and decoded by the step that reads it.
        if (writes !== null)
          written = { key: next.key === null ? null : writes.key.encode(next.key), value: writes.value.encode(next.value) };
        else if (reads !== null && written !== null)
          next = { ...next, key: written.key && reads.key.decode(written.key), value: reads.value.decode(written.value) };
      }
  } catch {
    return true; // a record that fails does not come back
  }
  return false;
}
