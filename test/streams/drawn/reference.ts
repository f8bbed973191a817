// The rule for time (ADR 0018) as a computation over the whole input: one step after the other, without processes, transactions or pace.
import { partitionOfKey } from "@ottla/protocol";
import {
  type AlarmStep,
  type Case,
  copies,
  type DrawnStep,
  factorOf,
  hasOneOrder,
  isKept,
  type JoinStep,
  lateTopic,
  MAIN_TOPIC,
  mapped,
  mayRepeat,
  newKey,
  OUTPUT_TOPIC,
  paired,
  parityOf,
  rateOf,
  type Results,
  STATELESS_KINDS,
  sumOf,
  tableTopic,
  totalOf,
  type WindowStep,
} from "./case.ts";
import { type Arrival, closingOf, earliestHeldMs, type Item, joined, windowsOf, withAlarms } from "./reference-steps.ts";

type TimedStep = WindowStep | JoinStep | AlarmStep;

/** The records that reach a step in all partitions, and what bounds the step's time once all input is read. Arrays are by partition. */
interface Flow {
  readonly items: readonly Item[];
  /** The records as they entered the stage. */
  readonly entered: readonly Item[];
  /** Whether some records have come from an external topic without being repartitioned. */
  readonly isDirect: boolean;
  /** Whether records may arrive in another order than that of their source times. */
  readonly isReordered: boolean;
  readonly hasAsyncCalls: boolean;
  /** The time of the slowest writer of the internal topics that the records have come through. */
  readonly writersMs: number;
  /** The limit of the previous step that depends on time. */
  readonly limitsMs: readonly number[];
  /** The earlier steps of the stage that hold results, with their times. */
  readonly holders: readonly { readonly step: TimedStep; readonly nowMs: readonly number[] }[];
}

/**
 * How far `idleAfter` has advanced time when the results are compared. Any value from a second to a minute gives the same results, because
 * drawn times are within milliseconds of a whole minute.
 */
const IDLE_ADVANCE_MS = 30_000;

/** Computes what the program of a case must have written once it has read all its input. */
export function expectedResults(drawn: Case): Results {
  return new Reference(drawn).results();
}

/** Whether a record is late unless another with the same source time has extended a session first, and either may come first. */
export function hasSessionsDecidedByOrder(drawn: Case): boolean {
  const reference = new Reference(drawn);
  reference.results();
  return reference.hasSessionsDecidedByOrder;
}

export const recordLine = ({ key, value, timestamp }: Pick<Item, "key" | "value" | "timestamp">): string =>
  `${key} = ${value} at ${timestamp}`;
export const windowName = (key: string, start: number, end: number): string => `${key} from ${start} to ${end}`;

class Reference {
  hasSessionsDecidedByOrder = false;
  readonly #case: Case;
  readonly #partitions: readonly number[];
  /** The indexes of the steps whose input is repartitioned. */
  readonly #repartitions: readonly number[];
  readonly #lastTimed: number;
  /** The latest time of the partitions whose records meet in a step that depends on time. Quiet partitions follow it. */
  readonly #othersMs: number;
  readonly #idleMs: number;
  readonly #written: Record<string, string[]> = {};

  constructor(drawn: Case) {
    const { steps, input, partitions } = drawn;
    this.#case = drawn;
    this.#idleMs = drawn.idles ? IDLE_ADVANCE_MS : 0;
    this.#partitions = Array.from({ length: partitions }, (_, partition) => partition);
    this.#repartitions = repartitionsOf(steps);
    this.#lastTimed = steps.findLastIndex(isTimed);
    const topics = [MAIN_TOPIC, ...steps.slice(0, this.#lastTimed + 1).flatMap((step) => ("topic" in step ? [step.topic] : []))];
    this.#othersMs = Math.max(0, ...input.filter(({ topic }) => topics.includes(topic)).map(({ timestamp }) => timestamp));
  }

  results(): Results {
    let flow = this.#read(MAIN_TOPIC);
    for (const [at, step] of this.#case.steps.entries()) {
      flow = rekeyed(flow, step.keys);
      flow = this.#apply(this.#repartitions.includes(at) ? this.#repartitioned(flow) : flow, step, at);
    }
    this.#written[OUTPUT_TOPIC] = flow.items.map(recordLine);
    return Object.fromEntries(Object.entries(this.#written).map(([topic, lines]) => [topic, lines.toSorted()]));
  }

  /** Gives each record of a topic its source time. */
  #read(topic: string): Flow {
    const records = this.#case.input.filter((record) => record.topic === topic);
    const items = records.map((record, at) => {
      const earlier = records.slice(0, at + 1).filter(({ partition }) => partition === record.partition);
      return { ...record, sourceMs: Math.max(...earlier.map(({ timestamp }) => timestamp)) };
    });
    return this.#entering(items, { isDirect: true, isReordered: false, writersMs: Infinity });
  }

  /** After a repartition, time is that of the slowest writer, including the results that it still holds. */
  #repartitioned({ items, writersMs, holders }: Flow): Flow {
    const heldMs = holders.flatMap(({ step, nowMs }) => nowMs.map((ms) => Math.min(ms, earliestHeldMs(step, ms))));
    const moved = items.map((item) => ({ ...item, partition: partitionOfKey(Buffer.from(item.key), this.#case.partitions) }));
    return this.#entering(moved, {
      isDirect: false,
      isReordered: true,
      writersMs: Math.min(this.#othersMs + this.#idleMs, writersMs, ...heldMs),
    });
  }

  #entering(items: readonly Item[], origin: Pick<Flow, "isDirect" | "isReordered" | "writersMs">): Flow {
    return { ...origin, items, entered: items, hasAsyncCalls: false, limitsMs: this.#partitions.map(() => Infinity), holders: [] };
  }

  /** The second input of a step that merges or joins. */
  #otherOf(step: Extract<DrawnStep, { topic: string }>): Flow {
    const other = this.#read(step.topic);
    return step.kind === "join" && step.otherKeys !== null ? this.#repartitioned(rekeyed(other, step.otherKeys)) : other;
  }

  #apply(flow: Flow, step: DrawnStep, at: number): Flow {
    const withValues = (valuesOf: (item: Item) => readonly number[]): Flow => ({
      ...flow,
      items: flow.items.flatMap((item) => valuesOf(item).map((value) => ({ ...item, value }))),
    });
    switch (step.kind) {
      case "filter":
        return withValues(({ value }) => (isKept(value) ? [value] : []));
      case "map":
        return withValues(({ value }) => [mapped(value)]);
      case "flatMap":
        return withValues(({ value }) => copies(value));
      case "branch":
        return withValues(({ value }) => [isKept(value) ? mapped(value) : value]);
      case "lookup by time":
        return withValues(({ key, value, timestamp }) => [paired(value, rateOf(key, timestamp))]);
      case "lookup":
      case "global lookup":
      case "foreign-key join":
        return withValues(({ key, value }) => [paired(value, factorOf(key))]);
      case "mapAsync":
        return { ...flow, hasAsyncCalls: true };
      case "remember":
        return flow;
      case "merge":
        return merged(flow, this.#otherOf(step));
      case "count":
      case "regroup": {
        const counts = byKey(flow.items).map(([key, items]) => ({ key, value: items.length }));
        const groups = byKey(counts.map(({ value }) => ({ key: parityOf(value), value }))).map(([key, all]) => ({
          key,
          value: sumOf(all.map(({ value }) => value)),
        }));
        this.#written[tableTopic(at)] = (step.kind === "count" ? counts : groups).map(({ key, value }) => `${key} = ${value}`);
        return withValues(() => [1]);
      }
      case "alarms":
        return this.#timed(flow, step, at, (records, nowMs) => withAlarms(step, totalOf(this.#case), records, nowMs));
      case "join": {
        const other = this.#otherOf(step);
        // Marks the right side, so that the sides can be told apart after they have shared the step's time.
        const rights = other.items.map((item) => ({ ...item, isRight: true }));
        const sideOf = (records: readonly Arrival[], isRight: boolean): Arrival[] => records.filter((one) => "isRight" in one === isRight);
        return this.#timed(merged(flow, { ...other, items: rights }), step, at, (records, nowMs) =>
          joined(step, sideOf(records, false), sideOf(records, true), nowMs),
        );
      }
      case "window":
        return this.#windowed(flow, step, at);
    }
  }

  #windowed(flow: Flow, step: WindowStep, at: number): Flow {
    const [entries, lateLines]: [string[], string[]] = [[], []];
    const total = (members: readonly Item[]): number => totalOf(this.#case)(members.map(({ value }) => value));
    const after = this.#timed(flow, step, at, (records, nowMs) => {
      const { windows, late } = windowsOf(step, records, nowMs);
      if (step.shape === "session" && (mayRepeat(this.#case) || !hasOneOrder(this.#case.steps.slice(0, at)))) {
        const lateCount = (direction: number): number => {
          const sorted = records.toSorted((one, other) => one.arrivalMs - other.arrivalMs || direction * (one.timestamp - other.timestamp));
          return windowsOf(step, sorted, nowMs).late.length;
        };
        this.hasSessionsDecidedByOrder ||= lateCount(1) !== lateCount(-1);
      }
      const emitted = windows.filter(({ end }) => !step.onClose || closingOf(step, end) <= nowMs);
      const hasInclusiveEnd = step.shape === "sliding" || step.shape === "session";
      const first = records[0] as Item;
      lateLines.push(...late.map(recordLine));
      entries.push(...emitted.map(({ start, end, members }) => `${windowName(first.key, start, end)} = ${total(members)}`));
      return emitted.flatMap(({ end, members }) => {
        const timestamp = hasInclusiveEnd ? end : end - 1;
        if (step.onClose) return [{ ...first, value: total(members), timestamp, sourceMs: timestamp }];
        return hasInclusiveEnd ? [] : members.map((member) => ({ ...member, value: 1 }));
      });
    });
    this.#written[tableTopic(at)] = entries;
    this.#written[lateTopic(at)] = lateLines;
    return after;
  }

  /** Finds the arrival time of each record and the final time of each partition, and runs a step for each key. */
  #timed(flow: Flow, step: TimedStep, at: number, run: (records: readonly Arrival[], nowMs: number) => Item[]): Flow {
    const followed = this.#followedBy(flow, step, at);
    const inOrder = flow.items.toSorted((one, other) => one.sourceMs - other.sourceMs);
    // A step that gets its records straight from their partition, and for which no other step waits, counts only the records that reach it.
    const arrivals = inOrder.map((item, index) => {
      const earlier = inOrder.slice(0, index + 1).filter(({ partition }) => partition === item.partition);
      const reachedMs = Math.max(...earlier.map(({ timestamp }) => timestamp));
      return { ...item, arrivalMs: flow.isReordered || followed !== null ? item.sourceMs : reachedMs };
    });
    const graceMs = step.kind === "alarms" ? 0 : step.graceMs;
    const limitsMs = flow.limitsMs.map((limitMs, partition) => {
      const times = flow.holders.map(({ step: holder, nowMs }) => [holder, nowMs[partition] as number] as const);
      return Math.min(limitMs, flow.writersMs, ...times.map(([holder, ms]) => Math.min(ms, earliestHeldMs(holder, ms) + graceMs)));
    });
    const nowMs = limitsMs.map((limitMs, partition) => {
      const own = arrivals.filter((record) => record.partition === partition).map(({ arrivalMs }) => arrivalMs);
      return flow.isDirect ? Math.min(limitMs, Math.max(followed?.[partition] ?? 0, ...own) + this.#idleMs) : limitMs;
    });
    const items = byKey(arrivals).flatMap(([, records]) => run(records, nowMs[(records[0] as Item).partition] as number));
    const after = {
      ...flow,
      limitsMs,
      items: items.map(({ key, value, timestamp, partition, sourceMs }) => ({ key, value, timestamp, partition, sourceMs })),
    };
    return holdsResults(step) ? { ...after, isReordered: true, holders: [...flow.holders, { step, nowMs }] } : after;
  }

  /** A step whose held results meet other records in a later step that depends on time follows the time of those records.
   * @returns the time that it follows in each partition; null if it follows none */
  #followedBy(flow: Flow, step: TimedStep, at: number): readonly number[] | null {
    if (!holdsResults(step)) return null;
    if (this.#repartitions.some((later) => later > at && later <= this.#lastTimed)) return this.#partitions.map(() => this.#othersMs);
    const others = this.#case.steps.slice(at + 1, this.#lastTimed + 1).flatMap((later) => ("topic" in later ? [this.#otherOf(later)] : []));
    if (others.length === 0) return null;
    const entered = [flow, ...others].flatMap((each) => each.entered);
    return this.#partitions.map((number) =>
      Math.max(0, ...entered.filter(({ partition }) => partition === number).map(({ sourceMs }) => sourceMs)),
    );
  }
}

function isTimed({ kind }: DrawnStep): boolean {
  return kind === "window" || kind === "join" || kind === "alarms";
}

function holdsResults(step: TimedStep): boolean {
  return step.kind === "window" ? step.onClose : step.kind === "alarms" || step.method !== "join";
}

/** Records are repartitioned before the first stateful step after they got new keys. A foreign-key join gives them new keys before and after it, and a window after it. */
export function repartitionsOf(steps: readonly DrawnStep[]): number[] {
  let hasNewKeys = false;
  return steps.flatMap(({ kind, keys }, at) => {
    hasNewKeys ||= keys !== null || kind === "foreign-key join";
    if (STATELESS_KINDS.includes(kind)) return [];
    const found = hasNewKeys ? [at] : [];
    hasNewKeys = kind === "window" || kind === "foreign-key join";
    return found;
  });
}

function rekeyed(flow: Flow, keys: number | null): Flow {
  return keys === null ? flow : { ...flow, items: flow.items.map((item) => ({ ...item, key: newKey(keys, item.key, item.value) })) };
}

function merged(flow: Flow, other: Flow): Flow {
  return {
    ...flow,
    items: [...flow.items, ...other.items],
    entered: [...flow.entered, ...other.entered],
    isDirect: flow.isDirect || other.isDirect,
    isReordered: flow.isReordered || other.isReordered || flow.hasAsyncCalls,
    writersMs: Math.min(flow.writersMs, other.writersMs),
  };
}

function byKey<T extends { readonly key: string }>(items: readonly T[]): [string, T[]][] {
  return Array.from(new Set(items.map(({ key }) => key)), (key) => [key, items.filter((item) => item.key === key)]);
}
