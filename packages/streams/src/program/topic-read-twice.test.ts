import { json, string } from "@ottla/client";
import { describe, expect, test } from "vitest";
import { globalTable, type Program, type ProgramPart, stream, table, testProgram } from "../index.ts";
import { GlobalValues } from "./global-values.ts";
import { MovingTasks } from "../testing/moving-tasks.test.kit.ts";

interface Employee {
  readonly name: string;
  readonly chief: string;
}

const found = (own: unknown, match: unknown): string => `${JSON.stringify(own)} ${JSON.stringify(match)}`;

describe("a topic that is read as a stream and as a table", () => {
  test("finds the record's own value in the table, whichever of the two was created first", async () => {
    for (const isTableFirst of [true, false]) {
      const early = isTableFirst ? table("in", json<number>()) : null;
      const input = stream("in", json<number>());
      const values = early ?? table("in", json<number>());
      const program = testProgram(input.join(values, found).to("out"));
      for (const value of [1, 2]) await program.send(input, value, { key: "k" });
      expect(program.received("out").map(({ value }) => value)).toEqual(["1 1", "2 2"]);
    }
  });

  test("finds values of other keys, in any partition", async () => {
    const input = stream("staff", json<Employee>());
    const chiefs = input.join(
      table("staff", json<Employee>()),
      ({ chief }) => chief,
      ({ name }, { name: chief }) => `${name}: ${chief}`,
    );
    const tasks = new MovingTasks(chiefs.to("chiefs"), { partitions: 3 });
    const names = ["ann", "bob", "cid", "dan", "eve"];
    for (const [at, name] of names.entries()) tasks.send(input, name, { name, chief: names[at >> 1] ?? "" }, at);
    await tasks.settle();
    expect(tasks.written("chiefs").map(([, value]) => value)).toHaveLength(names.length);
  });

  test("may be a global table, which has at least the records that the stream has processed", async () => {
    const input = stream("staff", json<Employee>());
    const staff = globalTable("staff", json<Employee>());
    const chief = ({ chief }: Employee): string => chief;
    const program = testProgram(input.join(staff, chief, ({ name }, { name: of }) => `${name}: ${of}`).to("chiefs"));
    await program.send(input, { name: "ann", chief: "ann" }, { key: "ann" });
    await program.send(input, { name: "bob", chief: "ann" }, { key: "bob" });
    expect(program.received("chiefs").map(({ value }) => value)).toEqual(["ann: ann", "bob: ann"]);
  });

  test("may have different codecs for the table and for each stream", async () => {
    const [numbers, texts] = [stream("in", json<number>()), stream("in", string(), { key: json<number>() })];
    const values = table("in", string());
    const program = testProgram([numbers.join(values, found).to("a"), texts.map((text) => `${text}!`).to("b")]);
    await program.send(numbers, 5, { key: "7" });
    expect(program.received("a")).toMatchObject([{ key: "7", value: '5 "5"' }]);
    expect(program.received("b")).toMatchObject([{ key: 7, value: "5!" }]);
  });
});

test("a global table keeps the latest value, although a stream of its topic may be ahead of it", () => {
  const staff = globalTable("staff", string());
  const values = new GlobalValues([staff]);
  const record = (offset: number, key: string) => ({ partition: 0, offset, key: Buffer.from(key), value: Buffer.from(`${offset}`) });
  values.applyRecord(staff, record(0, "a"));
  for (const offset of [2, 4]) values.applyEarly("staff", record(offset, "a"));
  const seen: unknown[] = [];
  for (const offset of [1, 2, 3, 4, 5]) {
    values.applyRecord(staff, record(offset, offset === 3 ? "b" : "a"));
    seen.push([values.get(staff, "a"), values.get(staff, "b")]);
  }
  values.applyEarly("staff", record(4, "a"));
  expect(seen).toEqual([
    ["4", null],
    ["4", null],
    ["4", "3"],
    ["4", "3"],
    ["5", "3"],
  ]);
  expect(values.get(staff, "a")).toBe("5");
});

describe("two steps with the same name for their state are refused, and the error says where to name them", () => {
  const [input, other] = [stream("in", json<number>()), stream("other", json<number>())];
  const [orders, customers] = [table("orders", json<string>()), table("customers", json())];
  const pair = (): number => 1;
  const ownStep = { name: "mine", each: () => {} };
  const joined = (): ProgramPart => orders.join(customers, (customer) => customer, pair);
  test.each([
    ["counts", () => [input.group().count(), input.group().count()], /named "count-in": .* as in count\({ name: "…" }\)/],
    ["joins by foreign key", () => [joined(), joined()], /named "orders-by-customers": .* join\(table, key, pair, { name: "…" }\)/],
    [
      "joins of streams",
      () => [input.join(other, pair, { within: 1 }), input.leftJoin(other, pair, { within: 1 })],
      /named "in-with-other": .* join\(stream, pair, { within: "…", name: "…" }\)/,
    ],
    ["own steps", () => [input.process(ownStep), other.process(ownStep)], /named "mine": .* process\({ name: "…" }\)/],
    [
      "tables",
      () => [table("t", json()), table("t", string())],
      /^Two tables read "t": create one .* for both; use map to convert its values/,
    ],
  ] satisfies [string, () => Program, RegExp][])("%s", (_, programOf, message) => {
    expect(() => testProgram(programOf())).toThrow(message);
  });
});
