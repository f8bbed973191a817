import { json } from "@ottla/client";
import {
  calendar,
  globalTable,
  hopping,
  type ProgramPart,
  sessions,
  sliding,
  type Stream,
  stream,
  type Table,
  table,
  type Windowed,
} from "@ottla/streams";
import {
  add,
  alarmFunctions,
  type Case,
  copies,
  type DrawnStep,
  factorOf,
  GLOBAL_TOPIC,
  isKept,
  lateTopic,
  MAIN_TOPIC,
  mapped,
  mayRepeat,
  newKey,
  OUTPUT_TOPIC,
  paired,
  parityOf,
  rateOf,
  RATES_TOPIC,
  SHARES_TOPIC,
  subtract,
  TABLE_TOPIC,
  tableTopic,
  totalOf,
  type WindowStep,
} from "./case.ts";

const numbers = json<number>();

/** The drawn steps as a real program. */
export class DrawnProgram {
  /** The streams that read the input topics. */
  readonly sources = new Map<string, Stream<number>>();
  readonly factors = table(TABLE_TOPIC, numbers);
  readonly globalFactors = globalTable(GLOBAL_TOPIC, numbers);
  readonly rates = table(RATES_TOPIC, numbers, { read: "by-time" });
  /** The topics that the program writes. */
  readonly outputs = [OUTPUT_TOPIC];
  readonly parts: ProgramPart[] = [];
  /** In cases that may repeat records, called for each record that leaves a step. */
  onRecord: () => void = () => {};
  /** Reads the topic from which the table of the `lookup` steps is computed; null if that table is {@link factors}. */
  shares: Stream<number> | Table<number> | null = null;
  readonly #lookedUp: Table<number>;
  readonly #case: Case;
  readonly #wait: (ms: number) => Promise<void>;

  /** @param wait makes the calls of `mapAsync` take time */
  constructor(drawn: Case, wait: (ms: number) => Promise<void>) {
    this.#case = drawn;
    this.#wait = wait;
    this.#lookedUp = drawn.steps.some(({ kind }) => kind === "lookup") ? this.#computedFactors() : this.factors;
    const watched = (records: Stream<number>): Stream<number> => (mayRepeat(drawn) ? records.peek(() => this.onRecord()) : records);
    const last = drawn.steps.reduce(
      (input, step, at) => watched(this.#apply(rekeyed(input, step.keys), step, at)),
      watched(this.#read(MAIN_TOPIC)),
    );
    this.parts.push(last.to(OUTPUT_TOPIC));
  }

  get inputs(): string[] {
    return [...this.sources.keys()];
  }

  sourceOf(topic: string): Stream<number> {
    return this.sources.get(topic) as Stream<number>;
  }

  #apply(input: Stream<number>, step: DrawnStep, at: number): Stream<number> {
    const name = `step-${at}`;
    switch (step.kind) {
      case "filter":
        return input.filter(isKept);
      case "map":
        return input.map(mapped);
      case "flatMap":
        return input.flatMap(copies);
      case "mapAsync":
        return input.mapAsync((value) => this.#wait(value % 20).then(() => value));
      case "merge":
        return input.merge(this.#read(step.topic));
      case "lookup":
        return this.#keepingSum(input.join(this.#lookedUp, paired), factorOf);
      case "global lookup":
        return this.#keepingSum(
          input.join(this.globalFactors, (_, { key }) => key, paired),
          factorOf,
        );
      case "lookup by time":
        return this.#keepingSum(input.join(this.rates, paired), rateOf);
      case "branch": {
        const { kept, rest } = input.branch({ kept: isKept });
        return (this.#case.hasStragglers ? kept : kept.map(mapped)).merge(rest);
      }
      case "foreign-key join": {
        const combine = mayRepeat(this.#case) ? (first: number) => first : add;
        const rows = input.groupBy((value, { key, timestamp }) => `${key} ${value} ${timestamp}`).reduce(combine, { name });
        const keyOfRow = (row: string | null): string | null => row?.split(" ")[0] ?? null;
        const results = rows.join(this.factors, (_, row) => keyOfRow(row), paired, { name: `${name}-joined` });
        return this.#keepingSum(
          stream(results).keyBy((_, { key }) => keyOfRow(key)),
          factorOf,
        );
      }
      case "remember":
        return input.process<number, number>({ name, each: (value, moment) => moment.emit((moment.state = value)) });
      case "alarms":
        return input.process<number[], number>({ name, ...alarmFunctions(step, totalOf(this.#case)) });
      case "count":
        return ones(this.#written(input.group().count({ name }), at));
      case "regroup": {
        const counts = input.group().count({ name });
        this.#written(
          counts.groupBy(parityOf).reduce(add, (all, count) => all - count, { name: `${name}-groups` }),
          at,
        );
        return ones(counts);
      }
      case "join": {
        const other = rekeyed(this.#read(step.topic), step.otherKeys);
        const within = { name, within: step.withinMs, grace: step.graceMs };
        if (step.method === "outerJoin") return input.outerJoin(other, paired, within);
        return step.method === "join" ? input.join(other, paired, within) : input.leftJoin(other, paired, within);
      }
      case "window": {
        this.outputs.push(lateTopic(at));
        const sums = this.#written(this.#windowTotals(input, step, at), at);
        const hasCertainUpdates = step.shape === "hopping" || step.shape === "calendar";
        const results = step.onClose ? stream(sums) : ones(sums).filter(() => hasCertainUpdates);
        return results.keyBy((_, { key }) => key?.key ?? null);
      }
    }
  }

  #computedFactors(): Table<number> {
    const { computed } = this.#case;
    if (computed === undefined) return this.factors;
    const keyOfRow = (row: string | null): string | null => row?.split(" ")[0] ?? null;
    if (computed === "grouped stream") {
      this.shares = stream(SHARES_TOPIC, numbers);
      // Unlike a count, the maximum is the same if a crash repeats records.
      return this.shares.groupBy((_, { key }) => keyOfRow(key)).reduce((one, other) => Math.max(one, other));
    }
    const shares = table(SHARES_TOPIC, numbers);
    this.shares = shares;
    if (computed === "foreign key")
      return this.factors.join(
        shares,
        (factor, key) => `${key} ${factor - 1}`,
        (_, share) => share,
      );
    const rows = computed === "grouped table" ? shares : shares.groupBy((_, row) => `${row} again`).count({ name: "rows" });
    return rows.groupBy((_, row) => keyOfRow(row)).count({ name: "counted-factors" });
  }

  /** With stragglers, subtracts what a lookup should have added. The sum is then kept only if the lookup has found the right value. */
  #keepingSum(pairs: Stream<number>, expected: (key: string, atMs: number) => number): Stream<number> {
    if (!this.#case.hasStragglers) return pairs;
    return pairs.map((value, { key, timestamp }) => subtract(value, paired(0, expected(key ?? "", timestamp))));
  }

  #windowTotals(input: Stream<number>, step: WindowStep, at: number): Table<number, Windowed<string>> {
    if (!mayRepeat(this.#case)) return reducedInWindows(input, step, at, add);
    const lists = input.map((value): number | number[] => value);
    return reducedInWindows(lists, step, at, (one, other) => [one, other].flat()).map((all) => totalOf(this.#case)([all].flat()));
  }

  #read(topic: string): Stream<number> {
    const source = stream(topic, numbers);
    this.sources.set(topic, source);
    return source;
  }

  #written<K>(results: Table<number, K>, at: number): Table<number, K> {
    this.outputs.push(tableTopic(at));
    this.parts.push(results.to(tableTopic(at)));
    return results;
  }
}

function rekeyed(input: Stream<number>, keys: number | null): Stream<number> {
  return keys === null ? input : input.keyBy((value, { key }) => newKey(keys, key ?? "", value));
}

/** A 1 for each update of a table. The intermediate values depend on the order in which partitions merge. */
function ones<K>(updates: Table<number, K>): Stream<number, K> {
  return stream(updates).map(() => 1);
}

function reducedInWindows<V>(input: Stream<V>, step: WindowStep, at: number, combine: (one: V, other: V) => V): Table<V, Windowed<string>> {
  const options = { grace: step.graceMs, emit: step.onClose ? "on-close" : "on-update", lateTopic: lateTopic(at) } as const;
  const name = `step-${at}`;
  const groups = input.group();
  if (step.shape === "session") return groups.window(sessions(step.sizeMs, options)).reduce(combine, { name });
  if (step.shape === "sliding") return groups.window(sliding(step.sizeMs, options)).reduce(combine, { name });
  const windows = step.shape === "calendar" ? calendar("day", options) : hopping(step.sizeMs, { ...options, every: step.everyMs });
  return groups.window(windows).reduce(combine, { name });
}
