// A drawn case as plain data, and the user functions that the real program and the reference share.

/** The topics that a case may read: the main input, and a second one for each step that merges or joins. */
export const MAIN_TOPIC = "in";
export const TABLE_TOPIC = "factors";
export const GLOBAL_TOPIC = "global-factors";
/** A table that is read by time. */
export const RATES_TOPIC = "rates";
/** The rows from which tables with the same values as in {@link TABLE_TOPIC} are computed; see {@link SHARES}. */
export const SHARES_TOPIC = "shares";
export const KEYS = ["k0", "k1", "k2", "k3", "k4"] as const;
export const HOUR_MS = 3_600_000;
/** The time of the first record, long before the simulated clock starts. */
export const FIRST_MS = Date.UTC(2025, 0, 1);
/** When the rates change. No record has one of these times. */
export const RATE_TIMES_MS = [-1_000, 5, 12, 30, 55].map((hours) => FIRST_MS + hours * HOUR_MS + 777_777);

export interface InputRecord {
  readonly topic: string;
  readonly partition: number;
  readonly key: string;
  readonly value: number;
  readonly timestamp: number;
}

export interface WindowStep {
  readonly kind: "window";
  readonly shape: "hopping" | "calendar" | "sliding" | "session";
  /** The gap of sessions. */
  readonly sizeMs: number;
  /** Equal to `sizeMs` for all but hopping windows that overlap. */
  readonly everyMs: number;
  readonly graceMs: number;
  readonly onClose: boolean;
}

export interface JoinStep {
  readonly kind: "join";
  readonly method: "join" | "leftJoin" | "outerJoin";
  readonly topic: string;
  /** The other stream gets this many new keys; null if it keeps its keys. */
  readonly otherKeys: number | null;
  readonly withinMs: number;
  readonly graceMs: number;
}

export interface AlarmStep {
  readonly kind: "alarms";
  /** `ordered` gives other results if two records of a key are swapped. `batching` does so only if their source times differ. */
  readonly behavior: "batching" | "ordered";
  readonly delayMs: number;
}

export type Operation =
  | { readonly kind: "filter" | "map" | "flatMap" | "mapAsync" | "lookup" | "count" | "regroup" | "remember" }
  | { readonly kind: "branch" | "global lookup" | "lookup by time" | "foreign-key join" }
  | { readonly kind: "merge"; readonly topic: string }
  | WindowStep
  | JoinStep
  | AlarmStep;

export const STATELESS_KINDS: readonly Operation["kind"][] = ["filter", "map", "flatMap", "mapAsync", "merge", "branch", "global lookup"];

export type DrawnStep = Operation & {
  /** A `keyBy` with this many keys comes first; null for none. */
  readonly keys: number | null;
};

/** After a stateful step, records with the same source time may come in any order. */
export function hasOneOrder(before: readonly DrawnStep[]): boolean {
  return before.every(({ kind }) => STATELESS_KINDS.includes(kind));
}

export interface Restart {
  readonly process: number;
  readonly afterMs: number;
  readonly how: "close" | "kill" | "lose disk";
  readonly downMs: number;
}

export const COMPUTED_TABLES = ["grouped table", "grouped twice", "foreign key", "grouped stream"] as const;
export type ComputedTable = (typeof COMPUTED_TABLES)[number];

export interface Case {
  readonly seed: number;
  readonly steps: readonly DrawnStep[];
  readonly partitions: number;
  /** In the order in which they are written. */
  readonly input: readonly InputRecord[];
  /** Whether partitions get records that are older than the other partitions' time. Which of them are late then depends on the pace. */
  readonly hasStragglers: boolean;
  /** How many records are written before the program starts. */
  readonly backlog: number;
  readonly processes: number;
  readonly restarts: readonly Restart[];
  readonly guarantee: "exactly-once" | "at-least-once";
  /** Whether the program runs with `idleAfter`. */
  readonly idles: boolean;
  /** How the table of the `lookup` steps is computed through repartition topics. By default it is read from its topic. */
  readonly computed?: ComputedTable | undefined;
}

/** Whether a crash may make the program write records twice, to its output and to internal topics. */
export function mayRepeat({ guarantee, restarts }: Case): boolean {
  return guarantee === "at-least-once" && restarts.some(({ how }) => how !== "close");
}

/** Combines the values of a window, or those that wait for an alarm. */
export type Total = (values: readonly number[]) => number;

/**
 * No reference can say which records a crash repeats. So where it may, the total is one that a repeated value does not change, but a lost
 * one does. With stragglers, it must not depend on how values are grouped either: each input value is then one bit.
 */
export function totalOf(drawn: Case): Total {
  if (!mayRepeat(drawn)) return sumOf;
  return drawn.hasStragglers ? (values) => values.reduce((all, value) => all | value, 0) : (values) => sumOf([...new Set(values)]);
}

/** What a run has written, by topic: the records of a stream as sorted lines, and the final entries of a table likewise. */
export type Results = Readonly<Record<string, readonly string[]>>;

export const OUTPUT_TOPIC = "out";
export const tableTopic = (step: number): string => `table-${step}`;
export const lateTopic = (step: number): string => `late-${step}`;

const MODULUS = 1_000_000_007;
/** A value of this many bits is below the modulus. */
export const VALUE_BITS = 29;
export const add = (one: number, other: number): number => (one + other) % MODULUS;
export const subtract = (one: number, other: number): number => add(one, MODULUS - other);
export const sumOf: Total = (values) => values.reduce(add, 0);
export const isKept = (value: number): boolean => value % 3 !== 0;
export const mapped = (value: number): number => add(value, 11);
export const copies = (value: number): number[] => Array.from({ length: value % 3 }, (_, at) => value + at);
export const paired = (left: number | null, right: number | null): number => add(left ?? 0, 3 * (right ?? 0));
export const factorOf = (key: string): number => 1 + Number(key.slice(1));
/** A key has as many rows as its factor, with the values from 1 up. They are older than all input. */
export const SHARES = KEYS.flatMap((key) =>
  Array.from({ length: factorOf(key) }, (_, at) => ({ key: `${key} ${at}`, value: at + 1, timestamp: FIRST_MS - 1_000 * HOUR_MS })),
);
export const rateOf = (key: string, atMs: number): number => factorOf(key) + 10 * RATE_TIMES_MS.findLastIndex((ms) => ms <= atMs);
export const newKey = (keys: number, key: string, value: number): string => `k${(value + factorOf(key)) % keys}`;
export const parityOf = (count: number): string => `k${count % 2}`;

/** The part of `Moment` that the alarm steps use. */
export interface AlarmMoment {
  readonly timestamp: number;
  readonly now: number;
  state: number[] | null;
  emit(value: number): void;
  wakeAt(timestamp: number): void;
}

export interface AlarmFunctions {
  each(value: number, moment: AlarmMoment): void;
  wake(moment: AlarmMoment): void;
}

export function alarmFunctions({ behavior, delayMs }: AlarmStep, total: Total): AlarmFunctions {
  if (behavior === "batching")
    return {
      each(value, moment) {
        if (value % 2 === 1) return moment.emit(value);
        moment.state = [...(moment.state ?? []), value];
        moment.wakeAt(moment.now + delayMs);
      },
      wake(moment) {
        if (moment.state !== null) moment.emit(total(moment.state));
        moment.state = null;
      },
    };
  const mix = (value: number, moment: AlarmMoment): void => {
    const mixed = add(31 * (moment.state?.[0] ?? 0), value);
    moment.state = [mixed];
    moment.emit(mixed);
  };
  return {
    each(value, moment) {
      mix(value, moment);
      moment.wakeAt(moment.timestamp + delayMs);
    },
    wake: (moment) => mix(1, moment),
  };
}
