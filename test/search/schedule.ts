import type { Kind } from "./kinds.ts";

/** What a run counts for until it has ended, so that workers that start together choose different kinds. */
const TYPICAL_RUN_MS = 300_000;

export interface Situation {
  readonly running: readonly Kind[];
  readonly isQuiet: boolean;
  readonly spentMs: (kind: string) => number;
}

/** Chooses the kind that is furthest below its share of the time. Timed kinds run one at a time, and start only on a quiet machine. */
export function nextKind(kinds: readonly Kind[], { running, isQuiet, spentMs }: Situation): Kind | undefined {
  const mayRunTimed = isQuiet && !running.some(({ isTimed }) => isTimed);
  const used = (kind: Kind): number => (spentMs(kind.name) + TYPICAL_RUN_MS * running.filter((each) => each === kind).length) / kind.weight;
  return kinds.filter(({ isTimed }) => mayRunTimed || !isTimed).toSorted((one, other) => used(one) - used(other))[0];
}
