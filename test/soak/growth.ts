/** The measures at one time. A name is the owner and the kind, such as "node 1: heap bytes". */
export type Sample = Readonly<Record<string, number>>;

export interface Trend {
  readonly name: string;
  /** The level in the second, third and last quarter of the run. The first quarter is the warm-up. */
  readonly levels: readonly number[];
  readonly verdict: "steady" | "grows" | "too few samples";
}

const MiB = 2 ** 20;
const MIN_SAMPLES = 12;
/** The rise from one quarter to the next that means nothing, by kind. */
const NOISE: Readonly<Record<string, number>> = {
  "heap bytes": MiB / 2,
  "buffer bytes": MiB,
  "RSS bytes": 12 * MiB,
  "log bytes": MiB / 16,
  "object bytes": MiB / 16,
  "reply records": 64,
  // About 40 partitions gain and lose segments in step, and a segment has index files only if enough records reach it before it rolls.
  "log files": 20,
  // One saw tooth of these can outlast a run: Raft's log has segments of 16 MiB, and a state store a write buffer of 32 MiB.
  "controller bytes": 16 * MiB,
  "state bytes": 16 * MiB,
};
/** Histories of a fixed length, which take longer than a run to fill. */
const LIMITS: Readonly<Record<string, number>> = { "controllers: event records": 1000 };
const COUNT_NOISE = 5;
const RELATIVE_NOISE = 0.02;

/** A measure grows if its level rises from the second quarter to the third, and again to the last. Samples must be evenly spaced. */
export function trendsOf(samples: readonly Sample[]): Trend[] {
  const names = new Set(samples.flatMap((sample) => Object.keys(sample)));
  return [...names].sort().map((name): Trend => {
    // A kind of record that the controllers do not hold is missing from the sample.
    const values = samples.map((sample) => sample[name] ?? 0);
    if (values.length < MIN_SAMPLES) return { name, levels: [], verdict: "too few samples" };
    const quarter = values.length / 4;
    const level = (at: number): number => lowerQuartile(values.slice(at * quarter, (at + 1) * quarter));
    const noise = Math.max(NOISE[name.replace(/.*: /, "")] ?? COUNT_NOISE, RELATIVE_NOISE * level(1));
    const grows = level(2) - level(1) > noise && level(3) - level(2) > noise && level(3) > (LIMITS[name] ?? 0);
    return { name, levels: [1, 2, 3].map(level), verdict: grows ? "grows" : "steady" };
  });
}

/** A leak raises the troughs, while the peaks depend on when a sample is taken. */
function lowerQuartile(values: readonly number[]): number {
  return Math.max(...values.toSorted((one, other) => one - other).slice(0, Math.ceil(values.length / 4)));
}
