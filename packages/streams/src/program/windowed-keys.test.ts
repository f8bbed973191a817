import { json, topic } from "@ottla/client";
import { expect, test } from "vitest";
import { sessions, stream, testProgram, tumbling } from "../index.ts";

const counts = topic("counts", json<number>());
const keyUntil = (end: string): string => `{"key":"DE","start":"1970-01-01T00:00:00.000Z","end":"1970-01-01T${end}.000Z"}`;

test("the results of windows go to a typed topic with text keys, from a table or a stream", async () => {
  const orders = stream("orders", json<number>());
  const perMinute = orders.group().window(tumbling("1m")).count({ name: "per-minute" });
  const visits = orders.group().window(sessions("1m")).count({ name: "visits" });
  const program = testProgram([perMinute.to(counts), stream(visits).to(counts)]);
  await program.send(orders, 5, { key: "DE", timestamp: 0 });
  expect(program.received("counts")).toMatchObject([
    { key: keyUntil("00:01:00"), value: 1 },
    { key: keyUntil("00:00:00"), value: 1 },
  ]);
});

test("the compiler still checks the values, and other keys", () => {
  const orders = stream("orders", json<number>());
  const perMinute = orders.group().window(tumbling("1m")).count();
  // @ts-expect-error the values are numbers
  expect(() => perMinute.to(topic("names", json<string>()))).not.toThrow();
  // @ts-expect-error the keys are numbers
  expect(() => orders.keyBy((total) => total, json<number>()).to(counts)).not.toThrow();
});
