import type { Random } from "@ottla/host";
import {
  hopping,
  type ProgramPart,
  sessions,
  sliding,
  type TimeWindowOptions,
  type TimeWindows,
  stream as streamOf,
  tumbling,
} from "@ottla/streams";
import { REPEATED_AFTER_MS, type Event, type Input, type Row, type User } from "./input.ts";
import { byKey, sessionsOf, slidingWindowsOf, type Values, valuesOf, windowsOf } from "./plain-loop.ts";
import { drawSource, keyedInOrder, type Source, type Sources, stepsFor } from "./sources.ts";

/** A topic that a streams program writes, and what it must contain. */
export interface ExpectedOutput {
  readonly topic: string;
  /** Describes the computation, for the report of a wrong result. */
  readonly text: string;
  /** The part of the streams program that writes the topic. */
  readonly part: ProgramPart;
  /** Whether all values of a key are compared, in any order; otherwise only the latest value is. */
  readonly comparesAllValues: boolean;
  /** Computes the same result from the whole input, with a plain loop: the values of each key. */
  expected(input: Input): Values;
}

/** A kind of computation. */
interface Kind {
  /**
   * Random steps (filter, map, join and so on) come before the computation. This says what they must preserve: nothing (`any key`), the
   * user as the key (`users`), or the order of the records (`order`).
   */
  readonly needs: keyof typeof stepsFor;
  /**
   * Whether the input is the topic `readings` instead of `clicks`. Readings are in timestamp order, so none is late even without a grace
   * period.
   */
  readonly usesReadings?: true;
  readonly comparesAllValues: boolean;
  /** Builds the computation. */
  make(source: Source, topic: string, random: Random, sources: Sources): Pick<ExpectedOutput, "text" | "part" | "expected">;
}

interface Total {
  readonly count: number;
  readonly sum: number;
}

const emptyTotal = (): Total => ({ count: 0, sum: 0 });
const add = (total: Total, { amount }: Event): Total => ({ count: total.count + 1, sum: total.sum + amount });
const totalOf = (rows: readonly Row<Event>[]): Total => rows.reduce((total, { value }) => add(total, value), emptyTotal());

const emptyEvent: Event = { id: "", user: "", amount: 0 };
const maxTimestampOf = (rows: readonly Row<unknown>[]): number => rows.reduce((latest, { timestamp }) => Math.max(latest, timestamp), 0);

/** Picks the event with the greater id, so that the result does not depend on the order in which events arrive. */
const laterEvent = (one: Event, other: Event): Event => (one.id > other.id ? one : other);
const lastEventByKey = (rows: readonly Row<Event>[]): (readonly [key: string, event: Event])[] =>
  Array.from(byKey(rows), ([key, ofKey]) => [key, ofKey.map(({ value }) => value).reduce(laterEvent)]);

/** A grace period that is longer than a simulation, so that no record is late even if one partition is read much earlier than another. */
const grace = "1h";

/**
 * The computations that a random program is made of. Each is written twice: as a streams program, and as a plain loop for the expected
 * result. `keyedInOrder` gives the records a new key; they pass through a repartition topic, which is read in timestamp order. After that,
 * all partitions end at the same stream time, the timestamp of the newest reading. The third argument of `windowsOf` is that time, which
 * decides which windows are closed.
 */
const kinds: readonly [Kind, ...Kind[]] = [
  {
    needs: "any key",
    comparesAllValues: true,
    make: ({ stream, rows }, topic) => ({
      text: "each",
      part: stream.to(topic),
      expected: (input) => valuesOf(rows(input).map(({ key, value }) => [key, value])),
    }),
  },
  {
    needs: "any key",
    comparesAllValues: true,
    make: ({ stream, rows }, topic) => ({
      text: "count",
      part: stream.group().count({ name: topic }).to(topic),
      // Each record emits an update, so a key with n records has the values 1 to n.
      expected: (input) => valuesOf([...byKey(rows(input))].flatMap(([key, ofKey]) => ofKey.map((_, at) => [key, at + 1] as const))),
    }),
  },
  {
    needs: "any key",
    comparesAllValues: false,
    make: ({ stream, rows }, topic) => ({
      text: "total",
      part: stream.group().aggregate(emptyTotal, add, { name: topic }).to(topic),
      expected: (input) => valuesOf([...byKey(rows(input))].map(([key, ofKey]) => [key, totalOf(ofKey)])),
    }),
  },
  {
    needs: "any key",
    comparesAllValues: false,
    make({ stream, rows }, topic, random) {
      const windows = drawWindows(random, { grace });
      return {
        text: `total in ${describeWindows(windows)}`,
        part: stream.group().window(windows).aggregate(emptyTotal, add, { name: topic }).to(topic),
        expected: (input) => valuesOf(windowsOf(rows(input), windows).map((window) => [window.key, totalOf(window.rows)])),
      };
    },
  },
  {
    needs: "order",
    comparesAllValues: true,
    make({ stream, rows }, topic, random) {
      const windows = drawWindows(random, { grace: random.below(3_000), emit: "on-close" });
      return {
        text: `count in closed ${describeWindows(windows)}`,
        part: stream.group().window(windows).count({ name: topic }).to(topic),
        expected(input) {
          const closed = windowsOf(rows(input), windows).filter(({ isClosed }) => isClosed);
          return valuesOf(closed.map((window) => [window.key, window.rows.length]));
        },
      };
    },
  },
  {
    needs: "any key",
    comparesAllValues: false,
    make({ stream, rows }, topic, random) {
      const gapMs = 200 + random.below(2_000);
      return {
        text: `count in sessions with gaps of ${gapMs} ms`,
        part: stream.group().window(sessions(gapMs, { grace })).count({ name: topic }).to(topic),
        expected: (input) => valuesOf(sessionsOf(rows(input), gapMs)),
      };
    },
  },
  {
    needs: "users",
    comparesAllValues: true,
    make({ stream, rows }, topic, random, { purchases }) {
      const within = 100 + random.below(1_000);
      const pair = (one: Event, other: Event): string => `${one.id} ${other.id}`;
      return {
        text: `joined with purchases within ${within} ms`,
        part: stream.join(purchases.stream, pair, { within, grace, name: topic }).to(topic),
        expected(input) {
          const others = byKey(purchases.rows(input));
          const near = ({ key, timestamp }: Row<Event>) =>
            (others.get(key) ?? []).filter((other) => Math.abs(other.timestamp - timestamp) <= within);
          return valuesOf(rows(input).flatMap((row) => near(row).map((other) => [row.key, pair(row.value, other.value)] as const)));
        },
      };
    },
  },
  {
    needs: "users",
    comparesAllValues: false,
    make({ stream, rows }, topic, _, { users }) {
      const pair = (count: number | null, user: User | null) => ({ count, visits: user?.visits ?? null });
      return {
        text: "count, joined with users",
        part: stream.group().count({ name: topic }).outerJoin(users, pair).to(topic),
        expected(input) {
          const counts = byKey(rows(input));
          const known = new Map(input.users.map(({ key, value }) => [key, value]));
          const keys = new Set([...counts.keys(), ...known.keys()]);
          return valuesOf(
            Array.from(keys, (key) => {
              const [count, user] = [counts.get(key)?.length ?? null, known.get(key) ?? null];
              return [key, count === null && user === null ? null : pair(count, user)];
            }),
          );
        },
      };
    },
  },
  {
    needs: "any key",
    comparesAllValues: false,
    make({ stream, rows }, topic, random) {
      const sizeMs = 100 + random.below(1_500);
      return {
        text: `total in sliding windows of ${sizeMs} ms`,
        part: stream.group().window(sliding(sizeMs, { grace })).aggregate(emptyTotal, add, { name: topic }).to(topic),
        expected: (input) => valuesOf(slidingWindowsOf(rows(input), sizeMs).map((window) => [window.key, totalOf(window.rows)])),
      };
    },
  },
  {
    needs: "any key",
    comparesAllValues: false,
    make({ stream, rows }, topic, _, { users }) {
      const pair = ({ id }: Event, user: User | null) => ({ id, visits: user?.visits ?? null });
      const joined = stream
        .group()
        .reduce(laterEvent, { name: topic })
        .leftJoin(users, ({ user }) => user, pair, { name: `${topic}-users` });
      return {
        text: "last event, joined with its user",
        part: joined.to(topic),
        expected(input) {
          const known = new Map(input.users.map(({ key, value }) => [key, value]));
          return valuesOf(lastEventByKey(rows(input)).map(([key, event]) => [key, pair(event, known.get(event.user) ?? null)]));
        },
      };
    },
  },
  {
    needs: "any key",
    comparesAllValues: false,
    make({ stream, rows }, topic) {
      const subtract = (total: Total, { amount }: Event): Total => ({ count: total.count - 1, sum: total.sum - amount });
      const groups = stream
        .group()
        .reduce(laterEvent, { name: topic })
        .groupBy(({ user }) => user);
      return {
        text: "last events, total by user",
        part: groups.aggregate(emptyTotal, add, subtract, { name: `${topic}-users` }).to(topic),
        expected(input) {
          const events = lastEventByKey(rows(input)).map(([, value]) => ({ key: value.user, value, timestamp: 0, partition: 0 }));
          return valuesOf([...byKey(events)].map(([key, ofKey]) => [key, totalOf(ofKey)]));
        },
      };
    },
  },
  {
    needs: "order",
    usesReadings: true,
    comparesAllValues: false,
    make(source, topic, random) {
      const { stream, rows, text } = keyedInOrder(source, "user", ({ user }) => user);
      const windows = drawWindows(random, { grace: 0 });
      return {
        text: `${text}: total in ${describeWindows(windows)}, none late`,
        part: stream.group().window(windows).aggregate(emptyTotal, add, { name: topic }).to(topic),
        expected: (input) => valuesOf(windowsOf(rows(input), windows).map((window) => [window.key, totalOf(window.rows)])),
      };
    },
  },
  {
    needs: "order",
    usesReadings: true,
    comparesAllValues: true,
    make(source, topic, random) {
      const { stream, rows, text } = keyedInOrder(source, "user", ({ user }) => user);
      const windows = drawWindows(random, { grace: 0, emit: "on-close" });
      return {
        text: `${text}: count in closed ${describeWindows(windows)}, none late`,
        part: stream.group().window(windows).count({ name: topic }).to(topic),
        expected(input) {
          const closed = windowsOf(rows(input), windows, maxTimestampOf(input.readings)).filter(({ isClosed }) => isClosed);
          return valuesOf(closed.map((window) => [window.key, window.rows.length]));
        },
      };
    },
  },
  {
    needs: "order",
    usesReadings: true,
    comparesAllValues: false,
    make(source, topic, random) {
      const { stream, rows, text } = keyedInOrder(source, "user", ({ user }) => user);
      // Counts twice. The first count is per user and window. The second counts how many of those results are even, and how many are odd.
      const [firstWindows, secondWindows] = [drawWindows(random, { grace: 0, emit: "on-close" }), drawWindows(random, { grace: 0 })];
      const parityOf = (count: number): string => `${count % 2}`;
      const counts = stream
        .group()
        .window(firstWindows)
        .count({ name: `${topic}-first` });
      return {
        text: `${text}: closed ${describeWindows(firstWindows)}, these counted by their counts in ${describeWindows(secondWindows)}, none late`,
        part: streamOf(counts).groupBy(parityOf).window(secondWindows).count({ name: topic }).to(topic),
        expected(input) {
          const closed = windowsOf(rows(input), firstWindows, maxTimestampOf(input.readings)).filter(({ isClosed }) => isClosed);
          // The results of the closed windows, as records for the second count. Each has its window's last millisecond as timestamp.
          const emitted = closed.map(({ rows: { length }, end }) => ({
            key: parityOf(length),
            value: emptyEvent,
            timestamp: end - 1,
            partition: 0,
          }));
          const inOrder = emitted.sort((one, other) => one.timestamp - other.timestamp);
          return valuesOf(windowsOf(inOrder, secondWindows).map((window) => [window.key, window.rows.length]));
        },
      };
    },
  },
  {
    needs: "order",
    usesReadings: true,
    comparesAllValues: true,
    make(source, topic, random) {
      const within = 100 + random.below(1_000);
      const { stream, rows, text } = keyedInOrder(source, "user", ({ user }) => user);
      const isEven = ({ amount }: Event): boolean => amount % 2 === 0;
      const pair = (one: Event, other: Event): string => `${one.id} ${other.id}`;
      const odd = stream.filter((event) => !isEven(event));
      return {
        text: `${text}: pairs within ${within} ms, none late`,
        part: stream.filter(isEven).join(odd, pair, { within, grace: 0, name: topic }).to(topic),
        expected(input) {
          const rowsByKey = byKey(rows(input));
          const near = ({ key, timestamp }: Row<Event>) =>
            (rowsByKey.get(key) ?? []).filter(({ value, timestamp: at }) => !isEven(value) && Math.abs(at - timestamp) <= within);
          const even = rows(input).filter(({ value }) => isEven(value));
          return valuesOf(even.flatMap((row) => near(row).map((other) => [row.key, pair(row.value, other.value)] as const)));
        },
      };
    },
  },
  {
    needs: "order",
    usesReadings: true,
    comparesAllValues: true,
    make(source, topic) {
      const { stream, rows, text } = keyedInOrder(source, "id", ({ id }) => id);
      // Removes duplicates: the input repeats each reading after about REPEATED_AFTER_MS. A key's state is true while its id is remembered.
      const once = stream.process<true, string>({
        name: topic,
        each({ id }, moment) {
          if (moment.state !== null) return;
          moment.state = true;
          moment.emit(id);
          moment.wakeAt(moment.timestamp + 2 * REPEATED_AFTER_MS);
        },
        wake(moment) {
          moment.state = null;
        },
      });
      return {
        text: `${text}: each id once, forgotten after ${2 * REPEATED_AFTER_MS} ms`,
        part: once.to(topic),
        expected: (input) => valuesOf(Array.from(byKey(rows(input)).keys(), (id) => [id, id])),
      };
    },
  },
];

const MAX_RESULTS = 3;

/**
 * Builds a random streams program: chooses one to three computations on the sources, each with its output topic and its expected result.
 */
export function drawOutputs(sources: Sources, random: Random): ExpectedOutput[] {
  return Array.from({ length: 1 + random.below(MAX_RESULTS) }, (_, at) => {
    const topic = `result-${at + 1}`;
    const { needs, usesReadings = false, comparesAllValues, make } = kinds[random.below(kinds.length)] ?? kinds[0];
    const source = drawSource(usesReadings ? sources.readings : sources.clicks, sources, random, stepsFor[needs]);
    const { text, ...rest } = make(source, topic, random, sources);
    return { topic, comparesAllValues, text: `${source.text}: ${text}`, ...rest };
  });
}

function drawWindows(random: Random, options: TimeWindowOptions): TimeWindows {
  const everyMs = 500 + random.below(5_000);
  const isTumbling = random.below(2) === 0;
  return isTumbling ? tumbling(everyMs, options) : hopping(2 * everyMs + random.below(1_000), { ...options, every: everyMs });
}

function describeWindows({ sizeMs, everyMs, graceMs }: TimeWindows): string {
  return `windows of ${sizeMs} ms every ${everyMs} ms, grace ${graceMs} ms`;
}
