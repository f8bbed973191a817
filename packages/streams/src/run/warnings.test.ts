import { json } from "@ottla/client";
import { silentLogger } from "@ottla/host";
import { expect, test } from "vitest";
import { planOf } from "../program/plan.ts";
import { stream } from "../dsl/stream.ts";
import { warnOfChangedSteps, warnOfLoops } from "./warnings.ts";

test("a warning names topics that a program both reads and writes, for dead letters too", () => {
  const told: string[] = [];
  const logger = { ...silentLogger, warn: (_: object, text: string) => void told.push(text) };
  const jobs = stream("jobs", json());
  const tried = jobs.mapAsync((job) => Promise.resolve(job));
  warnOfLoops(planOf(tried.to("done")), { id: "tries", onError: { deadLetterTopic: "failures" } }, logger);
  warnOfLoops(planOf(tried.to("jobs")), { id: "tries", onError: { deadLetterTopic: "jobs" } }, logger);
  expect(told).toEqual([
    expect.stringContaining('writes to "jobs", which it also reads'),
    expect.stringContaining('failed records go to "jobs", which the program also reads'),
  ]);
});

test("the warning about new and removed steps has the names that the user has given", () => {
  const told: unknown[] = [];
  const logger = { ...silentLogger, warn: (details: object) => void told.push(details) };
  const [clicks, views] = [stream("clicks", json<number>()), stream("views", json<number>())];
  const pairs = clicks.join(views, (one, other) => one + other, { within: "1s", name: "pairs" });
  const counts = clicks.group().count({ name: "daily-records" });
  const known = new Map([
    ["monthly-values", "count"],
    ["old-left", "join"],
    ["old-right", "join"],
    ["@format", "1"],
  ]);
  warnOfChangedSteps(known, planOf([pairs, counts]), "p", logger);
  expect(told).toEqual([{ program: "p", added: ["pairs", "daily-records"], removed: ["monthly-values", "old"] }]);
});
