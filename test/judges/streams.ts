import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { untilAnswered } from "../compat/rig/until.ts";
import type { JavaCommand } from "./java.ts";
import { createTopics, type Judge, PARTITIONS, type Setup, type Trial } from "./judge.ts";

/** A driver waits up to ten minutes for the right results before it reports a failure. */
const VERDICT_WITHIN_MS = 780_000;
const WORKLOAD_WITHIN_MS = 1_800_000;
const START_WITHIN_MS = 600_000;
const DAY_MS = 86_400_000;
const MIDNIGHT_MARGIN_MS = 300_000;
const SMOKE_TOPICS = "data fk echo max min min-suppressed min-raw dif sum sws-raw sws-suppressed cnt avg tagg".split(" ");

interface SmokeTest {
  readonly main: JavaCommand["main"];
  readonly applicationArgs: readonly string[];
  readonly driverArgs: readonly string[];
  /** A topic that grows while the application works. */
  readonly output: string;
  /** Lines of the driver. It ends with status 0 whatever its verdict is. */
  readonly lines: Readonly<Record<"produced" | "summary" | "passed" | "failed", RegExp>>;
}

/** StreamsSmokeTest with exactly once: aggregations, windows, suppression and joins. Its driver produces for 90 s. */
export const streamsSmoke: Judge = async (setup) => {
  const { java, bootstrap, ottla } = setup;
  // The driver expects all its records in the same window of one day.
  const untilMidnightMs = DAY_MS - (Date.now() % DAY_MS);
  if (untilMidnightMs < MIDNIGHT_MARGIN_MS) await delay(untilMidnightMs);
  await createTopics(ottla, SMOKE_TOPICS);
  const config = java.properties("streams", {
    "bootstrap.servers": bootstrap,
    "processing.guarantee": "exactly_once_v2",
    "state.dir": join(java.directory, "state"),
    "replication.factor": 3,
    "num.stream.threads": 2,
    "commit.interval.ms": 1_000,
  });
  return startSmokeTest(setup, {
    main: ["streams.tests", "StreamsSmokeTest"],
    applicationArgs: [config, "process"],
    driverArgs: [config, "run"],
    output: "echo",
    lines: {
      produced: /client\.id = verifier/,
      summary: /^record(Generated|Processed)=.*|^ALL-RECORDS-DELIVERED/,
      passed: /^SUCCESS$/,
      failed: /^(FAILURE|FAILED|PROCESSED-(MORE|LESS)-THAN-GENERATED)$/,
    },
  });
};

/** RelationalSmokeTest with exactly once: a foreign-key join and a count. Its driver sends 11,000 records one by one, which takes minutes. */
export const relationalSmoke: Judge = async (setup) => {
  const { java, bootstrap, ottla } = setup;
  await createTopics(ottla, ["in-article", "in-comment", "out-augmented-article", "out-augmented-comment"]);
  return startSmokeTest(setup, {
    main: ["streams.tests", "RelationalSmokeTest"],
    applicationArgs: ["application", bootstrap, "relational", "exactly_once_v2", "classic", join(java.directory, "state")],
    driverArgs: ["driver", bootstrap],
    output: "out-augmented-article",
    lines: {
      produced: /Smoke test finished producing/,
      summary: /Evaluation passed.*/,
      passed: /Smoke test complete: passed/,
      failed: /Smoke test complete: failed/,
    },
  });
};

async function startSmokeTest({ java, ottla }: Setup, { main, applicationArgs, driverArgs, output, lines }: SmokeTest): Promise<Trial> {
  let isRunning = false;
  let hasProduced = false;
  let hasPassed = false;
  const summary: string[] = [];
  java.start({
    name: "application",
    main,
    args: applicationArgs,
    onExit: "fail",
    onLine: (line) => (isRunning ||= line.includes("State transition from REBALANCING to RUNNING")),
  });
  await java.until("the application to start", () => isRunning, START_WITHIN_MS);
  const driver = java.start({
    name: "driver",
    main,
    args: driverArgs,
    onExit: "done",
    onLine(line) {
      hasProduced ||= lines.produced.test(line);
      hasPassed ||= lines.passed.test(line);
      const found = lines.summary.exec(line) ?? lines.passed.exec(line) ?? lines.failed.exec(line);
      if (found) summary.push(found[0]);
    },
  });
  return {
    async progress() {
      if (hasProduced) return null;
      const ends = await untilAnswered(() =>
        ottla.admin().listOffsets(PARTITIONS.map((partition) => ({ topic: output, partition, at: "latest" }))),
      );
      return ends.reduce((sum, { offset }) => sum + offset, 0);
    },
    async verdict() {
      await java.until("the driver to send its records", () => hasProduced, WORKLOAD_WITHIN_MS);
      await java.until("the driver's verdict", () => driver.isDone, VERDICT_WITHIN_MS);
      if (!hasPassed || summary.some((line) => lines.failed.test(line)))
        throw new Error(`The driver printed: ${summary.join(", ") || "no verdict"}`);
      return summary.join(", ");
    },
  };
}
