import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import type { Ottla } from "@ottla/client";
import { untilAnswered } from "../compat/rig/until.ts";
import type { JavaCommand } from "./java.ts";
import { createTopics, type Judge, PARTITIONS, type Setup, type Trial } from "./judge.ts";

/** A driver waits up to ten minutes for the right results before it reports a failure. */
const VERDICT_WITHIN_MS = 780_000;
const WORKLOAD_WITHIN_MS = 1_800_000;
const START_WITHIN_MS = 600_000;
/** Five commit intervals. */
const IDLE_MS = 5_000;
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
  /** If set, the driver is suspended from its last record until this resolves, which is after the last fault. */
  readonly beforeVerifying?: () => Promise<void>;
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
    // The driver reads a partition's end and then its last stable offset, and fails if a commit between the two has made the second larger.
    beforeVerifying: () => untilIdle(setup),
    lines: {
      produced: /client\.id = verifier/,
      summary: /^record(Generated|Processed)=.*|^ALL-RECORDS-DELIVERED/,
      passed: /^SUCCESS$/,
      failed: /^(FAILURE|FAILED|PROCESSED-(MORE|LESS)-THAN-GENERATED)$/,
    },
  });
};

/** Waits until the application of StreamsSmokeTest has committed its input, has no open transaction, and writes nothing more. */
async function untilIdle({ java, ottla }: Setup): Promise<void> {
  const isIdle = async (): Promise<boolean> => {
    const committed = await untilAnswered(() => ottla.admin().fetchGroupOffsets("SmokeTest"));
    if (sumOfOffsets(committed.filter(({ topic }) => topic === "data")) < (await sumOfEnds(ottla, ["data"]))) return false;
    const stable = await sumOfEnds(ottla, SMOKE_TOPICS, "read_committed");
    await delay(IDLE_MS);
    return stable === (await sumOfEnds(ottla, SMOKE_TOPICS));
  };
  await java.until("the application to finish its input and its transactions", isIdle, VERDICT_WITHIN_MS);
}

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

async function startSmokeTest({ java, ottla }: Setup, test: SmokeTest): Promise<Trial> {
  const { main, applicationArgs, driverArgs, output, lines, beforeVerifying } = test;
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
      if (!hasProduced && lines.produced.test(line)) {
        hasProduced = true;
        if (beforeVerifying) process.kill(driver.pid, "SIGSTOP");
      }
      hasPassed ||= lines.passed.test(line);
      const found = lines.summary.exec(line) ?? lines.passed.exec(line) ?? lines.failed.exec(line);
      if (found) summary.push(found[0]);
    },
  });
  return {
    async progress() {
      return hasProduced ? null : await sumOfEnds(ottla, [output]);
    },
    async verdict() {
      await java.until("the driver to send its records", () => hasProduced, WORKLOAD_WITHIN_MS);
      if (beforeVerifying) {
        await beforeVerifying();
        process.kill(driver.pid, "SIGCONT");
      }
      await java.until("the driver's verdict", () => driver.isDone, VERDICT_WITHIN_MS);
      if (!hasPassed || summary.some((line) => lines.failed.test(line)))
        throw new Error(`The driver printed: ${summary.join(", ") || "no verdict"}`);
      return summary.join(", ");
    },
  };
}

async function sumOfEnds(
  ottla: Ottla,
  topics: readonly string[],
  isolation: "read_committed" | "read_uncommitted" = "read_uncommitted",
): Promise<number> {
  const queries = topics.flatMap((topic) => PARTITIONS.map((partition) => ({ topic, partition, at: "latest" as const })));
  return sumOfOffsets(await untilAnswered(() => ottla.admin().listOffsets(queries, { isolation })));
}

function sumOfOffsets(offsets: readonly { readonly offset: number }[]): number {
  return offsets.reduce((sum, { offset }) => sum + offset, 0);
}
