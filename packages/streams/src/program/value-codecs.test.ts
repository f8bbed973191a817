import { inspect } from "node:util";
import { json, string } from "@ottla/client";
import { describe, expect, test, vi } from "vitest";
import { sessions, sliding, type Stream, stream, table, testProgram, tumbling } from "../index.ts";
import { MovingTasks } from "../testing/moving-tasks.test.kit.ts";
import type { Program } from "./plan.ts";

const rich = () => ({
  at: new Date(5),
  ids: new Set([1n]),
  names: new Map([[1, "a"]]),
  none: undefined,
  mean: NaN,
  bytes: Buffer.from("a"),
});
const show = (value: unknown): string => inspect(value, { breakLength: Infinity });
const numbers = () => stream("in", json<number>());
const first = <T>(all: T): T => all;

/** Programs that write what a value looks like after it was kept, or has passed an internal topic. */
const programs: Record<string, (values: Stream<ReturnType<typeof rich>>, input: Stream<number>) => { to(topic: string): Program }> = {
  aggregate: (_, input) => input.group().aggregate(rich, first).map(show),
  "aggregate with json()": (_, input) => input.group().aggregate(rich, first, { codec: json() }).map(show),
  reduce: (values) => values.group().reduce(first).map(show),
  "a repartition topic": (values) =>
    values
      .groupBy(() => "all")
      .reduce((_, latest) => latest)
      .map(show),
  "tumbling windows": (values) => values.group().window(tumbling("1h")).reduce(first).map(show),
  "sliding windows": (values) => values.group().window(sliding("1h")).reduce(first).map(show),
  sessions: (values) => values.group().window(sessions("1h")).reduce(first).map(show),
  "a join of streams": (values, input) => values.join(input, show, { within: "1h" }),
  "a grouped table": (values) =>
    values
      .group()
      .reduce(first)
      .groupBy(() => "all")
      .reduce((_, latest) => latest, first)
      .map(show),
  "a join by foreign key": (values) =>
    table("in", json<number>()).join(
      values.group().reduce(first),
      (_, key) => key,
      (_, match) => show(match),
    ),
  process: (_values, input) =>
    input.process<ReturnType<typeof rich>, string>({
      name: "own",
      codec: json(),
      each(_, moment) {
        moment.state ??= rich();
        moment.emit(show(moment.state));
      },
    }),
};

describe.each(Object.entries(programs))("%s", (_, programOf) => {
  const input = numbers();
  const program = programOf(input.map(rich), input).to("out");

  test("keeps values that JSON would change, while tasks move", async () => {
    let drawn = 0;
    const tasks = new MovingTasks(program, { random: (bound) => drawn++ % bound });
    for (let n = 0; n < 6; n++) {
      tasks.send(input, "a", n);
      await tasks.settle();
    }
    expect(new Set(tasks.written("out").flatMap(([, value]) => value ?? []))).toEqual(new Set([show(rich())]));
  });

  test("keeps them in testProgram", async () => {
    const tested = testProgram(program);
    for (let n = 0; n < 3; n++) await tested.send(input, n, { key: "a", timestamp: n });
    expect(new Set(tested.received("out").flatMap(({ value }) => value ?? []))).toEqual(new Set([show(rich())]));
  });
});

test("output topics get plain JSON", async () => {
  const input = numbers();
  const dated = input.group().aggregate(() => ({ at: new Date(0), min: Infinity }), first);
  const tested = testProgram([dated.to("out"), stream("out", string()).to("text")]);
  await tested.send(input, 1, { key: "a" });
  expect(tested.received("text")).toMatchObject([{ value: '{"at":"1970-01-01T00:00:00.000Z","min":null}' }]);
});

describe("an instance of a class", () => {
  class Total {
    sum = 0;
    add(value: number): this {
      this.sum += value;
      return this;
    }
  }

  test("is plain data for the next record, as after a restart, and one warning says so", async () => {
    using warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
    const found: boolean[] = [];
    const input = numbers();
    const totals = input.group().aggregate(
      () => new Total(),
      (all, value) => {
        found.push(all instanceof Total);
        return Object.assign(new Total(), all).add(value);
      },
    );
    const tested = testProgram(totals);
    for (const value of [1, 2, 3]) await tested.send(input, value, { key: "a" });
    expect([found, tested.get(totals, "a")]).toStrictEqual([[true, false, false], { sum: 6 }]);
    expect(warn).toHaveBeenCalledOnce();
  });

  class Mean extends Total {
    get mean(): number {
      return this.sum;
    }
  }

  class Counts extends Map {}
  class Queue extends Array {}

  test.each([new Mean(), new Counts(), new Queue(), /a/, new Error("a")])(
    "is rejected if its loss would go unnoticed: %o",
    async (instance) => {
      const input = numbers();
      const tested = testProgram(input.group().aggregate(() => ({ instance }), first));
      await expect(tested.send(input, 1, { key: "a" })).rejects.toThrow(instance.constructor.name);
    },
  );
});

test("a result with a Map or a Set fails, because its topic would get an empty object", async () => {
  const written = async (result: unknown): Promise<unknown> => {
    const input = stream("in", json());
    const tested = testProgram(input.map(() => result).to("out"));
    await tested.send(input, 1);
    return tested.received("out")[0]?.value;
  };
  await expect(written(new Map([[1, "a"]]))).rejects.toThrow(/"out".*Map.*convert/);
  await expect(written({ all: [{ ids: new Set([1]) }] })).rejects.toThrow(/"out".*Set.*convert/);
  const converted = { ids: new Set([1]), toJSON: () => [1] };
  expect(await written({ none: {}, converted })).toEqual({ none: {}, converted: [1] });
});
