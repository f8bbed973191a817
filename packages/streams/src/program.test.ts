import { json, string } from "@ottla/client";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  describeProgram,
  drawProgram,
  globalTable,
  hopping,
  type Moment,
  sessions,
  type ProgramPart,
  type Stream,
  stream,
  type StreamRecord,
  table,
  testProgram,
  tumbling,
} from "./index.ts";

interface Order {
  readonly customer: string;
  readonly total: number;
}
interface Customer {
  readonly country: string;
}

const valuesOf = (records: readonly StreamRecord[]): unknown[] => records.map(({ value }) => value);

test("orders are joined with customers and summed up by country and minute", async () => {
  const orders = stream("orders", json<Order>());
  const customers = table("customers", json<Customer>());
  const perMinute = orders
    .filter((order) => order.total > 0)
    .join(
      customers,
      (order) => order.customer,
      (order, customer) => ({ ...order, country: customer.country }),
    )
    .groupBy((order) => order.country)
    .window(tumbling("1m", { grace: "10s" }))
    .aggregate(
      () => ({ count: 0, sum: 0 }),
      (all, order) => ({ count: all.count + 1, sum: all.sum + order.total }),
    )
    .to("sales-per-minute");

  const program = testProgram(perMinute);
  await program.send(customers, { country: "DE" }, { key: "ann" });
  await program.send(customers, { country: "FR" }, { key: "bob" });
  await program.send(orders, { customer: "ann", total: 5 }, { timestamp: 1_000 });
  await program.send(orders, { customer: "bob", total: 7 }, { timestamp: 2_000 });
  await program.send(orders, { customer: "ann", total: 0 }, { timestamp: 3_000 });
  await program.send(orders, { customer: "eve", total: 9 }, { timestamp: 3_000 });
  await program.send(orders, { customer: "ann", total: 6 }, { timestamp: 61_000 });
  await program.send(orders, { customer: "ann", total: 1 }, { timestamp: 59_000 });
  await program.send(orders, { customer: "ann", total: 1 }, { timestamp: 70_000 });
  await program.send(orders, { customer: "ann", total: 100 }, { timestamp: 59_000 });

  expect(program.received("sales-per-minute").map(({ key, value }) => [key, value])).toEqual([
    [
      { key: "DE", start: 0, end: 60_000 },
      { count: 1, sum: 5 },
    ],
    [
      { key: "FR", start: 0, end: 60_000 },
      { count: 1, sum: 7 },
    ],
    [
      { key: "DE", start: 60_000, end: 120_000 },
      { count: 1, sum: 6 },
    ],
    [
      { key: "DE", start: 0, end: 60_000 },
      { count: 2, sum: 6 },
    ],
    [
      { key: "DE", start: 60_000, end: 120_000 },
      { count: 2, sum: 7 },
    ],
  ]);
  expect(program.dropped).toEqual({ late: 1 });
  expect(program.get(perMinute, { key: "DE", start: 0, end: 60_000 })).toEqual({ count: 2, sum: 6 });
});

describe("streams", () => {
  const words = stream("words", string());

  test("are changed, split into several, looked at, merged and written", async () => {
    const seen: string[] = [];
    const { short, long, rest } = words
      .flatMap((line) => line.split(" "), string())
      .map((word) => word.toLowerCase(), string())
      .peek((word) => seen.push(word))
      .branch({ short: (word) => word.length < 3, long: (word) => word.length > 4 });
    const program = testProgram([short.merge(long).to("some"), rest.to("rest")]);
    await program.send(words, "To be or not Hamlet");
    expect(seen).toEqual(["to", "be", "or", "not", "hamlet"]);
    expect(valuesOf(program.received("some"))).toEqual(["to", "be", "or", "hamlet"]);
    expect(valuesOf(program.received("rest"))).toEqual(["not"]);
  });

  test("pass on headers, key and time", async () => {
    const input = stream("in", string());
    const program = testProgram(input.map((value) => value.length).to("out"));
    await program.send(input, "four", { key: "k", timestamp: 7 });
    expect(program.received("out")).toEqual([{ key: "k", value: 4, timestamp: 7, headers: [] }]);
  });

  test("call services for several records at a time, in order for each key", async () => {
    const input = stream("in", json<number>());
    const finish = new Map<number, () => void>();
    const answers = input.mapAsync((value) => new Promise<number>((resolve) => finish.set(value, () => resolve(10 * value))));
    const program = testProgram(answers.to("out"));
    const sent = [1, 2].map((value) => program.send(input, value, { key: String(value) }));
    await expect.poll(() => finish.size).toBe(2);
    finish.get(2)?.();
    finish.get(1)?.();
    await Promise.all(sent);
    expect(valuesOf(program.received("out")).sort()).toEqual([10, 20]);
  });

  test("make no more calls at a time than concurrency allows, also when some wait for their key", async () => {
    const input = stream("in", json<number>());
    let [running, most] = [0, 0];
    const call = async (value: number): Promise<number> => {
      most = Math.max(most, ++running);
      for (let turn = 0; turn < value % 7; turn++) await Promise.resolve();
      running--;
      return value;
    };
    const program = testProgram(input.mapAsync(call, { concurrency: 2 }).to("out"));
    await Promise.all(Array.from({ length: 100 }, (_, value) => program.send(input, value, { key: String(value % 5) })));
    expect(most).toBe(2);
  });

  test("fail with a call that takes too long", async () => {
    const input = stream("in", json<number>());
    const signals: AbortSignal[] = [];
    const answers = input.mapAsync((_value, _record, signal) => new Promise<number>(() => signals.push(signal)), { timeout: "1ms" });
    await expect(testProgram(answers).send(input, 1)).rejects.toThrow("The call for a record took longer than 1 ms");
    expect(signals.map(({ aborted }) => aborted)).toEqual([true]);
  });

  test("drop null values, and records without a key where one is needed", async () => {
    const input = stream("in", json<number>());
    const program = testProgram(input.group().count().to("counts"));
    await program.send(input, null, { key: "a" });
    await program.send(input, 1);
    await program.send(input, 1, { key: "a" });
    expect(valuesOf(program.received("counts"))).toEqual([1]);
    expect(program.dropped).toEqual({ "no value": 1, "no key": 1 });
  });

  test("count a record without a key that cannot be joined", async () => {
    const [input, names] = [stream("in", json<number>()), table("names", string())];
    const program = testProgram(input.join(names, (value, name) => `${name} ${value}`).to("out"));
    await program.send(input, 1);
    expect(program.dropped).toEqual({ "no key": 1 });
  });

  test.each([
    [
      "a key that is no text",
      (input) => input.groupBy((value) => value as unknown as string).count(),
      /offset 0: Cannot write 1 as text: .*json\(\)/,
    ],
    [
      "a key that is undefined",
      (input) => input.groupBy(() => undefined as unknown as string).count(),
      /return null to leave a record out/,
    ],
    [
      "no result",
      (input) =>
        input.group().aggregate(
          () => [0],
          (all, value) => void all.push(value) as never,
        ),
      /returned nothing: .*the result/,
    ],
    [
      "a Set within a result",
      (input) =>
        input
          .group()
          .aggregate(
            () => ({ seen: new Set() }),
            (all) => all,
          )
          .to("out"),
      /cannot store a Set: .*array/,
    ],
  ] satisfies [string, (input: Stream<number>) => ProgramPart, RegExp][])("say what to do about %s", async (_, programOf, message) => {
    const input = stream("in", json<number>());
    await expect(testProgram(programOf(input)).send(input, 1, { key: "a" })).rejects.toThrow(message);
  });

  test("stop at a step that throws, with the record's place in the message", async () => {
    const input = stream("in", json<{ a?: { b: number } }>());
    const program = testProgram(input.map((value) => (value.a as { b: number }).b).to("out"));
    await expect(program.send(input, {})).rejects.toThrow(/^Cannot process the record of in-0 at offset 0: .*'b'/);
  });
});

describe("tables", () => {
  test("follow their topic, and so do tables that are computed from them", async () => {
    const prices = table("prices", json<number>());
    const expensive = prices.filter((price) => price > 10).map((price) => `${price} €`, string());
    const program = testProgram(expensive.to("expensive"));
    for (const price of [5, 11, 12, 3, null]) await program.send(prices, price, { key: "tea" });
    expect(valuesOf(program.received("expensive"))).toEqual(["11 €", "12 €", null]);
    expect(program.get(expensive, "tea")).toBe(null);
  });

  test("are joined with each other, whichever changes", async () => {
    const [names, ages] = [table("names", string()), table("ages", json<number>())];
    const joined = names.outerJoin(ages, (name, age) => `${name} ${age}`);
    const both = names.join(ages, (name, age) => `${name} ${age}`);
    const program = testProgram([joined.to("any"), both.to("both")]);
    await program.send(names, "Ann", { key: "1" });
    await program.send(ages, 7, { key: "1" });
    await program.send(names, null, { key: "1" });
    expect(valuesOf(program.received("any"))).toEqual(["Ann null", "Ann 7", "null 7"]);
    expect(valuesOf(program.received("both"))).toEqual(["Ann 7", null]);
  });

  test("become streams of their changes", async () => {
    const input = stream("in", string());
    const counts = input.group().count();
    const program = testProgram(
      stream(counts)
        .filter((count) => count === 2)
        .to("twice"),
    );
    for (const key of ["a", "b", "a"]) await program.send(input, "x", { key });
    expect(program.received("twice").map(({ key }) => key)).toEqual(["a"]);
  });
});

describe("windows", () => {
  const clicks = stream("clicks", json<number>());

  test("overlap if they begin more often than they end", async () => {
    const program = testProgram(
      clicks
        .group()
        .window(hopping("10s", { grace: 0, every: "5s" }))
        .count()
        .to("out"),
    );
    await program.send(clicks, 1, { key: "a", timestamp: 12_000 });
    expect(program.received("out").map(({ key }) => key)).toEqual([
      { key: "a", start: 10_000, end: 20_000 },
      { key: "a", start: 5_000, end: 15_000 },
    ]);
  });

  test("emit each result once with `on-close`, when the window has closed", async () => {
    const program = testProgram(
      clicks
        .group()
        .window(tumbling("10s", { grace: "1s", emit: "on-close" }))
        .count()
        .to("out"),
    );
    for (const timestamp of [1_000, 9_000, 10_500, 9_500]) await program.send(clicks, 1, { key: "a", timestamp });
    expect(program.received("out")).toEqual([]);
    await program.advance("500ms");
    expect(program.received("out")).toEqual([{ key: { key: "a", start: 0, end: 10_000 }, value: 3, timestamp: 9_999, headers: [] }]);
    await program.advance("1m");
    expect(valuesOf(program.received("out"))).toEqual([3, 1]);
  });

  test("write records that are too late to the topic for late records", async () => {
    const inTime = clicks
      .group()
      .window(tumbling("10s", { grace: 0, lateTopic: "late" }))
      .count();
    const visits = clicks
      .group()
      .window(sessions("5s", { grace: 0, lateTopic: "late-visits" }))
      .count({ name: "visits" });
    const program = testProgram([inTime, visits]);
    for (const timestamp of [1_000, 30_000, 2_000]) await program.send(clicks, timestamp, { key: "a", timestamp });
    for (const topic of ["late", "late-visits"])
      expect(program.received(topic)).toEqual([{ key: "a", value: 2_000, timestamp: 2_000, headers: [] }]);
    expect(program.dropped).toEqual({});
    expect(describeProgram(inTime)).toContain("late late ← 2");
  });

  test("are deleted after their retention time", async () => {
    const counts = clicks
      .group()
      .window(tumbling("10s", { grace: 0, retention: "1m" }))
      .count();
    const program = testProgram(counts);
    await program.send(clicks, 1, { key: "a", timestamp: 1_000 });
    const window = { key: "a", start: 0, end: 10_000 };
    await program.advance("1m");
    expect(program.get(counts, window)).toBe(1);
    await program.advance("10s");
    expect(program.get(counts, window)).toBe(null);
  });

  test("of sessions grow while records arrive within the gap, and a record between two sessions merges them", async () => {
    const visits = clicks
      .group()
      .window(sessions("5s", { grace: "1m" }))
      .count();
    const program = testProgram(visits.to("visits"));
    for (const timestamp of [1_000, 2_000, 9_000, 5_500]) await program.send(clicks, 1, { key: "a", timestamp });
    const session = (start: number, end: number, value: number | null) => [start, end, value];
    expect(
      program.received<number, { start: number; end: number }>("visits").map(({ key, value }) => [key?.start, key?.end, value]),
    ).toEqual([
      session(1_000, 1_000, 1),
      session(1_000, 1_000, null),
      session(1_000, 2_000, 2),
      session(9_000, 9_000, 1),
      session(1_000, 2_000, null),
      session(9_000, 9_000, null),
      session(1_000, 9_000, 4),
    ]);
    expect(program.get(visits, { key: "a", start: 1_000, end: 9_000 })).toBe(4);
  });

  test("have the same counts as a reference computation, for any records in any order", async () => {
    const record = fc.record({ key: fc.constantFrom("a", "b", "c"), timestamp: fc.nat(100_000) });
    await fc.assert(
      fc.property(fc.array(record, { maxLength: 60 }), async (records) => {
        const input = stream("clicks", json<number>());
        const program = testProgram(
          input
            .group()
            .window(tumbling("10s", { grace: "20s", emit: "on-close" }))
            .count()
            .to("out"),
        );
        const expected = new Map<string, number>();
        let now = 0;
        for (const { key, timestamp } of records) {
          await program.send(input, 1, { key, timestamp });
          now = Math.max(now, timestamp);
          const start = timestamp - (timestamp % 10_000);
          if (start + 30_000 > now) expected.set(`${key} ${start}`, (expected.get(`${key} ${start}`) ?? 0) + 1);
        }
        await program.advance("1h");
        const counts = program
          .received<number, { key: string; start: number }>("out")
          .map(({ key, value }) => [`${key?.key} ${key?.start}`, value]);
        expect(new Map(counts as [string, number][])).toEqual(expected);
        expect(counts.length).toBe(expected.size);
      }),
      { numRuns: 50 },
    );
  });
});

describe("joins of streams", () => {
  test("pair records with close timestamps; others are emitted alone, once no match can arrive any more", async () => {
    const [ads, sales] = [stream("ads", string()), stream("sales", string())];
    const within = { within: "5s", grace: "1s" } as const;
    const pairs = ads.join(sales, (ad, sale) => `${ad}+${sale}`, { ...within, name: "inner" }).to("pairs");
    const all = ads.outerJoin(sales, (ad, sale) => `${ad}+${sale}`, within).to("all");
    const program = testProgram([pairs, all]);
    await program.send(ads, "a1", { key: "k", timestamp: 1_000 });
    await program.send(sales, "s1", { key: "k", timestamp: 6_000 });
    await program.send(sales, "s2", { key: "k", timestamp: 6_001 });
    await program.send(ads, "a2", { key: "other", timestamp: 6_001 });
    expect(valuesOf(program.received("pairs"))).toEqual(["a1+s1"]);
    expect(valuesOf(program.received("all"))).toEqual(["a1+s1"]);
    await program.advance("20s");
    expect(valuesOf(program.received("all")).sort()).toEqual(["a1+s1", "a2+null", "null+s2"]);
  });
});

test("outer joins of streams also emit records without a key", async () => {
  const [ads, sales] = [stream("ads", string()), stream("sales", string())];
  const pair = (ad: string | null, sale: string | null): string => `${ad}+${sale}`;
  const left = ads.leftJoin(sales, pair, { within: "5s", grace: 0, name: "left" }).to("left");
  const program = testProgram([left, ads.outerJoin(sales, pair, { within: "5s", grace: 0 }).to("all")]);
  await program.send(ads, "a");
  await program.send(sales, "s");
  expect(valuesOf(program.received("left"))).toEqual(["a+null"]);
  expect(valuesOf(program.received("all"))).toEqual(["a+null", "null+s"]);
  expect(program.dropped).toEqual({ "no key": 1 });
});

test("a global table has all keys, whatever the partition of a record", async () => {
  const flights = stream("flights", json<{ from: string }>());
  const airports = globalTable("airports", json<{ city: string }>());
  const pair = (flight: { from: string }, airport: { city: string } | null): string => `${flight.from}: ${airport?.city}`;
  const from = (flight: { from: string }): string => flight.from;
  const program = testProgram([flights.join(airports, from, pair).to("known"), flights.leftJoin(airports, from, pair).to("all")]);
  program.set(airports, "CGN", { city: "Cologne" });
  for (const from of ["CGN", "XXX"]) await program.send(flights, { from }, { key: "a flight" });
  expect(program.received("known")).toMatchObject([{ key: "a flight", value: "CGN: Cologne" }]);
  expect(valuesOf(program.received("all"))).toEqual(["CGN: Cologne", "XXX: undefined"]);
});

test("`process` keeps state for each key, and calls wake() when stream time reaches the alarm", async () => {
  const beats = stream("beats", json<number>());
  const silent = beats.process<number, string>({
    name: "silence",
    each(_, moment) {
      moment.state = moment.timestamp;
      moment.wakeAt(moment.timestamp + 10_000);
    },
    wake(moment) {
      if (moment.state === moment.timestamp - 10_000) moment.emit(`silent since ${moment.state}`);
    },
  });
  const program = testProgram(silent.to("silent"));
  for (const timestamp of [1_000, 5_000]) await program.send(beats, 1, { key: "pump", timestamp });
  await program.send(beats, 1, { key: "fan", timestamp: 12_000 });
  expect(program.received("silent")).toEqual([]);
  await program.advance("3s");
  expect(program.received("silent")).toMatchObject([{ key: "pump", value: "silent since 5000", timestamp: 15_000 }]);
});

test("after a pause, a repeating alarm rings for each missed time, or once", async () => {
  const beats = stream("beats", json<number>());
  const ticksFrom = (name: string, from: (moment: Moment<number, number, string>) => number) =>
    beats
      .process<number, number>({
        name,
        each: (_, moment) => moment.wakeAt(moment.timestamp + 1_000),
        wake(moment) {
          moment.emit(moment.timestamp);
          moment.wakeAt(from(moment) + 1_000);
        },
      })
      .to(name);
  const program = testProgram([ticksFrom("each", ({ timestamp }) => timestamp), ticksFrom("once", ({ now }) => now)]);
  await program.send(beats, 1, { key: "pump", timestamp: 0 });
  await program.advance("3s");
  expect(valuesOf(program.received("each"))).toEqual([1_000, 2_000, 3_000]);
  expect(valuesOf(program.received("once"))).toEqual([1_000]);
  await program.advance("1s");
  expect(valuesOf(program.received("once"))).toEqual([1_000, 4_000]);
});

test("a topic that is named like an internal one is a topic of its own", async () => {
  const orders = stream("orders", json<{ country: string }>());
  const numbers = stream("count-orders-input", json<number>());
  const counts = orders.groupBy(({ country }) => country).count();
  const program = testProgram([counts.to("counts"), numbers.to("copies")]);
  await program.send(orders, { country: "DE" });
  await program.send(numbers, 7);
  expect(program.get(counts, "DE")).toBe(1);
  expect(program.received("copies").map(({ value }) => value)).toEqual([7]);
});

test("a program can be described in text and as a flowchart", () => {
  const orders = stream("orders", json<{ country: string }>());
  const counts = orders
    .groupBy(({ country }) => country)
    .count()
    .to("counts");
  expect(describeProgram(counts)).toBe(`stage 1
  1 stream orders
  2 keyBy ← 1
  3 to count-orders-input ← 2
stage 2
  1 from count-orders-input
  2 count count-orders ← 1
  3 to counts ← 2`);
  expect(drawProgram(counts)).toContain(`    s4[("count count-orders")]
    s5(["to counts"])
  end
  s0 --> s1`);
});

describe("a program that cannot work is refused when it is defined", () => {
  const input = stream("in", json<number>());
  test.each([
    ["two results with one name", () => testProgram([input.group().count(), input.group().count()]), /named "count-in": give one a name/],
    ["keys that never meet", () => input.join(table("t", json(), { key: json<string>() }), () => 1), /encoded as string.*as json/],
    ["a time span without a unit", () => tumbling("5 minutes" as "5m"), /"5 minutes".*such as "10s"/],
    ["windows with gaps", () => hopping("5s", { every: "6s" }), /records between two windows/],
  ])("%s", (_, make, message) => {
    expect(make).toThrow(message);
  });
});
