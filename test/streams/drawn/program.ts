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
  copies,
  type DrawnStep,
  GLOBAL_TOPIC,
  isKept,
  lateTopic,
  MAIN_TOPIC,
  mapped,
  newKey,
  OUTPUT_TOPIC,
  paired,
  parityOf,
  RATES_TOPIC,
  TABLE_TOPIC,
  tableTopic,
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
  readonly #wait: (ms: number) => Promise<void>;

  /** @param wait makes the calls of `mapAsync` take time */
  constructor(steps: readonly DrawnStep[], wait: (ms: number) => Promise<void>) {
    this.#wait = wait;
    const last = steps.reduce((input, step, at) => this.#apply(rekeyed(input, step.keys), step, at), this.#read(MAIN_TOPIC));
    this.parts.push(last.to(OUTPUT_TOPIC));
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
        return input.join(this.factors, paired);
      case "global lookup":
        return input.join(this.globalFactors, (_, { key }) => key, paired);
      case "lookup by time":
        return input.join(this.rates, paired);
      case "branch": {
        const { kept, rest } = input.branch({ kept: isKept });
        return kept.map(mapped).merge(rest);
      }
      case "foreign-key join": {
        const rows = input.groupBy((value, { key, timestamp }) => `${key} ${value} ${timestamp}`).reduce(add, { name });
        const keyOfRow = (row: string | null): string | null => row?.split(" ")[0] ?? null;
        const results = rows.join(this.factors, (_, row) => keyOfRow(row), paired, { name: `${name}-joined` });
        return stream(results).keyBy((_, { key }) => keyOfRow(key));
      }
      case "remember":
        return input.process<number, number>({ name, each: (value, moment) => moment.emit((moment.state = value)) });
      case "alarms":
        return input.process<number, number>({ name, ...alarmFunctions(step) });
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
        const sums = this.#written(windowSums(input, step, at), at);
        const hasCertainUpdates = step.shape === "hopping" || step.shape === "calendar";
        const results = step.onClose ? stream(sums) : ones(sums).filter(() => hasCertainUpdates);
        return results.keyBy((_, { key }) => key?.key ?? null);
      }
    }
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

function windowSums(input: Stream<number>, step: WindowStep, at: number): Table<number, Windowed<string>> {
  const options = { grace: step.graceMs, emit: step.onClose ? "on-close" : "on-update", lateTopic: lateTopic(at) } as const;
  const name = `step-${at}`;
  const groups = input.group();
  if (step.shape === "session") return groups.window(sessions(step.sizeMs, options)).reduce(add, { name });
  if (step.shape === "sliding") return groups.window(sliding(step.sizeMs, options)).reduce(add, { name });
  const windows = step.shape === "calendar" ? calendar("day", options) : hopping(step.sizeMs, { ...options, every: step.everyMs });
  return groups.window(windows).reduce(add, { name });
}
