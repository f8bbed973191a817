import { json } from "@ottla/client";
import { expect, test } from "vitest";
import { globalTable, type ProgramPart, sessions, stream, table, testProgram } from "../index.ts";

const input = stream("in", json<number>());
const values = table("values", json<number>());
const countries = globalTable("countries", json<number>());
/** As from a program in JavaScript, or one that hushes the compiler. */
const later = (() => Promise.resolve(1)) as unknown as () => never;
const now = (): number => 1;

test.each([
  ["filter", () => input.filter(later)],
  ["flatMap", () => input.flatMap(later)],
  ["flatMap", () => input.flatMap(async function* () {} as unknown as () => never[])],
  ["branch", () => input.branch({ some: later }).some],
  ["keyBy", () => input.keyBy(later)],
  ["keyBy", () => input.groupBy(later).count()],
  ["stream", () => stream("in", json<number>(), { time: later }).map(now)],
  ["reduce", () => input.group().reduce(later)],
  ["aggregate", () => input.group().aggregate(later, now)],
  ["aggregate", () => input.group().aggregate(now, later)],
  ["join", () => input.join(values, later)],
  ["leftJoin", () => input.leftJoin(countries, () => "DE", later)],
  ["join", () => input.join(countries, later, now)],
  ["join", () => input.join(input, later, { within: 1 })],
  ['process "own"', () => input.process({ name: "own", each: later })],
  ['process "own"', () => input.process({ name: "own", each: (_, moment) => moment.wakeAt(0), wake: later })],
] satisfies [string, () => ProgramPart][])("%s refuses an async function, and names mapAsync", async (step, programOf) => {
  const program = testProgram([programOf(), values]);
  await program.send(values, 1, { key: "a" });
  const sent = [0, 1].map((timestamp) => () => program.send(input, 1, { key: "a", timestamp }));
  await expect(Promise.resolve().then(sent[0]).then(sent[1])).rejects.toThrow(new RegExp(`: ${step} .*mapAsync`));
});

test.each([
  ["filter", () => values.filter(later)],
  ["map", () => values.map(later)],
  ["join", () => values.join(table("others", json<number>()), later)],
  ["join", () => values.join(table("others", json<number>()), later, now)],
  ["groupBy", () => values.groupBy(later).count()],
  ["reduce", () => values.groupBy(() => "all").reduce(later, now)],
  ["aggregate", () => values.groupBy(() => "all").aggregate(now, now, later)],
] satisfies [string, () => ProgramPart][])("%s of a table refuses an async function", async (step, programOf) => {
  const part = programOf();
  const others = table("others", json<number>());
  const program = testProgram(part);
  const send = async (): Promise<void> => {
    if (step === "join") await program.send(others, 1, { key: "a" });
    for (const value of [1, 2, 3]) await program.send(values, value, { key: `${value % 2}` });
    await program.send(values, 1, { key: "a" });
  };
  await expect(send()).rejects.toThrow(new RegExp(`: ${step} .*mapAsync`));
});

test("joined sessions refuse an async function", async () => {
  const merged = input
    .group()
    .window(sessions(5, { grace: 100 }))
    .aggregate(now, now, later);
  const program = testProgram(merged);
  const send = async (): Promise<void> => {
    for (const timestamp of [0, 8, 4]) await program.send(input, 1, { key: "a", timestamp });
  };
  await expect(send()).rejects.toThrow(/: aggregate .*mapAsync/);
});

test("the compiler refuses an async condition, too", () => {
  // @ts-expect-error a promise is no condition
  input.filter(async (value) => (await Promise.resolve(value)) > 1);
  const seen = new Set<number>();
  const kept = input.process<number>({ name: "own", each: (value, moment) => value > 1 && moment.emit(value), wake: () => seen.add(1) });
  expect(testProgram(kept.map((value) => value.toFixed()))).toBeDefined();
});

test("a join of streams without a time says how to give one", () => {
  const others = stream("others", json<number>());
  const join = input.join.bind(input) as (other: unknown, pair: unknown, options?: object) => unknown;
  for (const options of [undefined, {}])
    expect(() => join(others, now, options)).toThrow(
      /^Cannot call join: the option within is missing, but must be a time span such as "10s"/,
    );
});
