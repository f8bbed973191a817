import { json, topic } from "@ottla/client";
import { expect, test } from "vitest";
import { calendar, globalTable, hopping, sessions, sliding, stream, table, testProgram, tumbling } from "../index.ts";

const orders = stream("orders", json());
const returns = stream("returns", json());
const customers = table("customers", json());
const countries = globalTable("countries", json());
const typed = topic("typed", json());
const fn = (): string => "";

const receivers = {
  module: { stream, table, globalTable, tumbling, hopping, sliding, sessions, calendar, testProgram },
  stream: orders,
  table: customers,
  grouped: orders.group(),
  sessions: orders.group().window(sessions("1m")),
  groupedTable: customers.groupBy(fn),
};
type Call = readonly [receiver: keyof typeof receivers, method: string, ...args: unknown[]];

/** Calls a builder as JavaScript can, without the compiler's checks. */
function call([name, method, ...args]: Call): unknown {
  return Reflect.apply(Reflect.get(receivers[name], method), receivers[name], args);
}

const windowOptions = { grace: "1s", emit: "on-close", lateTopic: "late" };
const resultOptions = { name: "named", codec: json() };
const within = { within: "1s", grace: "1s", name: "named" };

/** Each form of each builder, with all its arguments and options. */
const validCalls: readonly Call[] = [
  ["module", "stream", "name", json(), { key: json(), time: fn }],
  ["module", "stream", typed, { time: fn }],
  ["module", "stream", customers],
  ["module", "table", "name", json(), { key: json(), read: "by-time" }],
  ["module", "table", typed, { read: "first" }],
  ["module", "globalTable", "name", json(), { key: json() }],
  ["module", "globalTable", typed],
  ["module", "tumbling", "1m", { ...windowOptions, retention: "1h" }],
  ["module", "hopping", "1m", { ...windowOptions, every: "1s", retention: "1h" }],
  ["module", "sliding", "1m", { ...windowOptions, retention: "1h" }],
  ["module", "calendar", "day", { ...windowOptions, timeZone: "UTC", retention: "1h" }],
  ["module", "sessions", "1m", windowOptions],
  ...["filter", "peek"].map((method): Call => ["stream", method, fn]),
  ...["map", "flatMap", "keyBy", "groupBy"].map((method): Call => ["stream", method, fn, json()]),
  ["stream", "mapAsync", fn, { concurrency: 1, timeout: "1s", codec: json() }],
  ["stream", "merge", returns],
  ["stream", "branch", { big: fn }],
  ["stream", "group"],
  ["stream", "process", { name: "named", state: json(), codec: json(), each: fn, wake: fn }],
  ["stream", "outerJoin", returns, fn, within],
  ...["join", "leftJoin"].flatMap((method): Call[] => [
    ["stream", method, returns, fn, within],
    ["stream", method, customers, fn],
    ["stream", method, customers, fn, fn],
    ["stream", method, countries, fn, fn],
    ["table", method, customers, fn],
    ["table", method, customers, fn, fn, { name: "named" }],
  ]),
  ...(["stream", "table"] as const).flatMap((receiver): Call[] => [
    [receiver, "to", "out"],
    [receiver, "to", typed],
  ]),
  ["table", "filter", fn],
  ["table", "map", fn, json()],
  ["table", "groupBy", fn, json()],
  ["table", "outerJoin", customers, fn],
  ["grouped", "window", tumbling("1m")],
  ["grouped", "count", resultOptions],
  ["grouped", "reduce", fn, resultOptions],
  ["grouped", "aggregate", fn, fn, resultOptions],
  ["sessions", "aggregate", fn, fn, fn, resultOptions],
  ["groupedTable", "count", resultOptions],
  ["groupedTable", "reduce", fn, fn, resultOptions],
  ["groupedTable", "aggregate", fn, fn, fn, resultOptions],
];

function isOptions(value: unknown): value is object {
  return value instanceof Object && value.constructor === Object && !["encode", "kind", "value"].some((name) => name in value);
}

test("every builder throws for each argument and option of the wrong kind, and for one argument too many", () => {
  for (const valid of validCalls) {
    const [receiver, method, ...args] = valid;
    call(valid);
    const wrongArguments = args.flatMap((argument, at) => {
      const wrongOptions = isOptions(argument) ? [...Object.keys(argument), "unknown"].map((name) => ({ ...argument, [name]: true })) : [];
      return [true, null, [], ...wrongOptions].map((wrong) => args.with(at, wrong));
    });
    for (const wrong of [...wrongArguments, [...args, true]])
      expect(() => call([receiver, method, ...wrong]), `${receiver}.${method}`).toThrow(
        expect.objectContaining({ name: "OptionError", message: expect.stringMatching(`^Cannot call ${method}: `) }),
      );
  }
});

test.each<[Call, string]>([
  [["grouped", "aggregate", 0, fn], "Cannot call aggregate: the argument begin is 0, but must be a function"],
  [["sessions", "aggregate", fn, fn], "Cannot call aggregate: the argument merge is missing, but must be a function"],
  [["grouped", "count", "totals"], 'the argument options is "totals", but must be an object with the options name, codec'],
  [["grouped", "window", "1m"], 'the argument windows is "1m", but must be a window, such as tumbling("1m")'],
  [["module", "stream", "orders", json], "the argument values is a function, but must be a codec, such as json()"],
  [["module", "tumbling", "1m", { emit: "final" }], 'the option emit is "final", but must be "on-update" or "on-close"'],
  [["module", "tumbling", "1m", { retenton: "2d" }], "Cannot call tumbling: it has no option retenton (did you mean retention?)"],
  [["module", "hopping", "1m"], "Cannot call hopping: the option every is missing, but must be a time span"],
  [["stream", "group", fn], "Cannot call group: it takes no arguments, but got 1"],
  [["stream", "merge", customers], "the argument other is a Table, but must be a stream"],
  [
    ["module", "testProgram", [orders.group()]],
    "the argument program: it has a Grouped, but must be a stream or a table, or a list of them",
  ],
])("the error names the method, the argument and what it expects: %#", (wrong, message) => {
  expect(() => call(wrong)).toThrow(message);
});
