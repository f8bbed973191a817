import { json, string } from "@ottla/client";
import { describe, expect, test } from "vitest";
import { type Program, sessions, stream, table, testProgram, tumbling } from "../index.ts";
import { planOf } from "./plan.ts";

interface Job {
  readonly tries: number;
}

const jobs = stream("jobs", json<Job>());
const done = stream("done", json<Job>());
const names = table("names", string());
const again = ({ tries }: Job): Job => ({ tries: tries + 1 });

describe("a program that writes what it reads", () => {
  test.each([
    ["as it is", () => stream("in", json()).to("in")],
    [
      "under other keys",
      () =>
        stream("in", json())
          .keyBy(() => "k")
          .to("in"),
    ],
    ["by way of another result", () => [stream("in", json()).to("out"), stream("out", json()).to("in")]],
    ["of a table", () => table("in", json()).to("in")],
    ["merged with others", () => stream("other", json()).merge(stream("in", json())).to("in")],
  ] satisfies [string, () => Program][])("is refused, %s", (_, programOf) => {
    expect(() => testProgram(programOf())).toThrow(/^Cannot write the records of "(in|out)" to .*: each would loop forever/);
  });

  test("is refused if it writes late records to their own topic", () => {
    const input = stream("in", json());
    const late = { lateTopic: "in" };
    for (const counts of [input.group().window(tumbling("1m", late)), input.groupBy(() => "k").window(sessions("1m", late))])
      expect(() => testProgram(counts.count())).toThrow('Cannot write late records to "in", the topic that they are read from');
  });

  test("fails at the first record that would never leave the loop", async () => {
    const prices = stream("prices", json<number>());
    const program = testProgram(
      prices
        .map((price) => price * 2)
        .peek(() => {})
        .to("prices"),
    );
    await expect(program.send(prices, 1)).rejects.toThrow(/^Cannot process the record of prices-0 at offset 0: .*would loop forever/);
    expect(program.received("prices")).toEqual([]);
  });

  test("fails at such a record even if another loop of the same topic could end, and other programs of that topic run", async () => {
    const prices = stream("prices", json<number>());
    const endless = prices.map((price) => price * 2).to("prices");
    const program = testProgram([endless, prices.mapAsync((price) => Promise.resolve(price)).to("prices")]);
    const other = testProgram(prices.map((price) => price + 1).to("dearer"));
    await other.send(prices, 1);
    expect(other.received("dearer")).toHaveLength(1);
    await expect(program.send(prices, 1)).rejects.toThrow("would loop forever");
  });

  test("runs if values leave the loop by becoming null", async () => {
    const counted = stream("counted", json<number>());
    const program = testProgram(counted.map((left) => (left > 0 ? left - 1 : null)).to("counted"));
    await program.send(counted, 3);
    expect(program.received("counted").map(({ value }) => value)).toEqual([2, 1, 0, null]);
  });

  test("runs if a filter ends the loop", async () => {
    const tried = jobs.mapAsync((job) => Promise.resolve(again(job)));
    const { over, rest } = tried.branch({ over: ({ tries }) => tries >= 3 });
    const program = testProgram([over.to("done"), rest.to("jobs")]);
    await program.send(jobs, { tries: 0 });
    expect(program.received("done")).toMatchObject([{ value: { tries: 3 } }]);
  });

  test("fails in `testProgram` if a loop with a filter never ends", { tags: "slow" }, async () => {
    const program = testProgram(
      jobs
        .filter(() => true)
        .map(again)
        .to("jobs"),
    );
    await expect(program.send(jobs, { tries: 0 })).rejects.toThrow(/written to "jobs", which it reads, 10000 times/);
  });
});

test.each([
  ["a call", jobs.mapAsync((job) => Promise.resolve(job)).to("jobs"), ["jobs"]],
  ["a join", done.join(names, (job) => job).to("done"), ["done"]],
  ["a filter", stream("a", json()).filter(Boolean).to("a"), []],
  [
    "a table that is looked into",
    stream("b", string())
      .join(names, (value) => value)
      .to("names"),
    [],
  ],
])("loopTopics lists only loops that may never end, for a program with %s", (_, program, loops) => {
  expect(planOf(program).loopTopics).toEqual(loops);
});
