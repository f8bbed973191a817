import { json } from "@ottla/client";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { stream } from "../index.ts";
import { MovingTasks } from "../testing/moving-tasks.test.kit.ts";
import { withNonFiniteNumbers } from "./numbers.ts";

const kept = withNonFiniteNumbers(json<unknown>());

test("NaN and infinite numbers survive in any JSON value", async () => {
  const number = fc.constantFrom(NaN, Infinity, -Infinity, 0, 1.5, null);
  const { value } = fc.letrec((tie) => ({
    value: fc.oneof(number, fc.string(), fc.array(tie("value")), fc.dictionary(fc.string(), tie("value"), { noNullPrototype: true })),
  }));
  await fc.assert(
    fc.property(value, (value) => {
      expect(kept.decode(kept.encode(value))).toEqual(value);
    }),
  );
});

test("results without such numbers are written as JSON, and read as they always were", () => {
  for (const text of ["null", '{"min":null}', '{"a":[1,null]}']) {
    expect(kept.decode(Buffer.from(text))).toEqual(JSON.parse(text));
    expect(String(kept.encode(JSON.parse(text)))).toBe(text);
  }
  expect(
    Buffer.from(kept.encode({ min: Infinity }))
      .toString()
      .trimEnd(),
  ).toBe('\0[[["min"],"Infinity"]]\n{"min":null}');
});

test("an aggregate that starts at Infinity survives task migrations, and is written to its output topic as null", async () => {
  const prices = stream("prices", json<{ kind: "tea" | "coffee"; price: number }>());
  const least = prices.group().aggregate(
    () => ({ tea: Infinity, coffee: Infinity }),
    (all, { kind, price }) => ({ ...all, [kind]: Math.min(all[kind], price) }),
  );
  for (const table of [
    least,
    least
      .groupBy(() => "all")
      .reduce(
        (_, latest) => latest,
        (all) => all,
      ),
  ]) {
    let drawn = 0;
    const tasks = new MovingTasks(table.to("least"), { random: (bound) => drawn++ % bound });
    for (const price of [5, 4]) tasks.send(prices, "shop", { kind: "tea", price });
    await tasks.settle();
    expect(tasks.written("least").at(-1)?.[1]).toEqual({ tea: 4, coffee: null });
    for (const price of [8, 7]) tasks.send(prices, "shop", { kind: "coffee", price });
    await tasks.settle();
    expect(tasks.written("least").at(-1)?.[1]).toEqual({ tea: 4, coffee: 7 });
  }
});
