import { json } from "@ottla/client";
import { expect, test } from "vitest";
import { type Program, stream, table } from "../index.ts";
import { planOf } from "./plan.ts";
import { areSameProgram, programNamesOf } from "./versions.ts";

interface Visit {
  readonly page: string;
  readonly ms: number;
}

const visits = () => stream("visits", json<Visit>());
const counts = () => visits().group().count();
const long = () => visits().filter(({ ms }) => ms > 500);
const pages = () => table("pages", json<string>());

test.each([
  ["a step was added", counts().to("counts"), [counts().to("counts"), long().to("long")]],
  [
    "it does something else with the records",
    long().to("out"),
    visits()
      .groupBy(({ page }) => page)
      .count()
      .to("out"),
  ],
  ["only names have changed", counts().to("counts"), visits().group().count({ name: "per-visitor" }).to("counts")],
  ["it writes what it only remembered", counts(), counts().to("counts")],
  ["it begins to write", visits().peek(() => {}), long().to("long")],
] satisfies [string, Program, Program][])("two topologies count as versions of the same program if %s", (_, former, next) => {
  expect(areSameProgram(programNamesOf(planOf(former)), programNamesOf(planOf(next)))).toBe("yes");
});

test("programs that read different topics may run under one id, because neither takes records from the other", () => {
  const orders = stream("orders", json()).to("copies");
  expect(areSameProgram(programNamesOf(planOf(orders)), programNamesOf(planOf(counts().to("counts"))))).toBe("yes");
});

test.each([
  ["no", counts().to("counts"), long().to("long")],
  [
    "no",
    visits()
      .join(pages(), () => 1)
      .to("a"),
    long()
      .join(pages(), () => 1)
      .to("b"),
  ],
  ["perhaps", counts().to("counts"), long().group().count().to("long-counts")],
] satisfies [string, Program, Program][])("programs that write to no common topic: %s", (expected, one, other) => {
  expect(areSameProgram(programNamesOf(planOf(one)), programNamesOf(planOf(other)))).toBe(expected);
});
